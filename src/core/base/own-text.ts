/** V8 copies shorter parts of a string by itself. */
const VIEW_LENGTH_MIN = 13

/**
 * A copy of a caller's text, for whatever keeps it beyond the call. A text that was cut from a larger one, or joined from such a
 * part, is a view that keeps all of the larger one alive.
 */
export function ownText(text: string): string {
  return text.length < VIEW_LENGTH_MIN ? text : [text[0], text.slice(1)].join('')
}
