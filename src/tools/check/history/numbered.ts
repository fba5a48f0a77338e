/**
 * Lines with their numbers, in the order in which things happened.
 */

/** A line with its number in the history, counted from 1. */
export interface Numbered<Line> {
  readonly line: Line
  readonly number: number
}

/** By an instant of each line; lines of equal instants as they stand. */
export function inOrderOf<Line>(lines: readonly Numbered<Line>[], instantOf: (line: Line) => number): Numbered<Line>[] {
  return lines.toSorted((a, b) => instantOf(a.line) - instantOf(b.line) || a.number - b.number)
}

/** In which line of its file a line of a history stands, if its place in the history does not say. */
const places = new WeakMap<object, number>()

/** Notes the number of a line in its file, so that findings name this one. */
export function placeAt<Line extends object>(line: Line, number: number): Line {
  places.set(line, number)
  return line
}

/** The number that findings give a line: the one in its file, else its place in the history, counted from 1. */
export function numberOf(line: object, index: number): number {
  return places.get(line) ?? index + 1
}
