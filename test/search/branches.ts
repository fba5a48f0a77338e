/** Finds the branches that delete, overwrite or skip stored data, and that no run of a search has taken. */
import { readdirSync, readFileSync } from 'node:fs'
import type { Profiler } from 'node:inspector'
import path from 'node:path'
import { DATA_FILES, reasonFor, type Branch } from './untaken.ts'

interface Untaken extends Branch {
  readonly reason: string | undefined
}

export interface Branches {
  /** The share of the characters of `src/core` that have run. */
  readonly coreShare: number
  readonly untaken: readonly Untaken[]
}

const TEXT_CHARS = 120
/** The comment that the bundler writes above each module. */
const MODULE = /^\/\/ ((?:src|test)\/\S+)$/gm
/** A branch that only gives a default or a part of a condition decides nothing by itself. */
const IS_STATEMENT = /\b(?:return|continue|break)\b|[;{]/

/** @param folder where the workers have left what V8 has counted in `bundle` */
export function branchesOf({ bundle, folder }: { readonly bundle: string; readonly folder: string }): Branches {
  const source = readFileSync(bundle, 'utf8')
  const counted = readdirSync(folder).flatMap((name) => {
    const { result } = JSON.parse(readFileSync(path.join(folder, name), 'utf8')) as {
      result: Profiler.ScriptCoverage[]
    }
    return result.filter(({ url }) => url.endsWith(`/${path.basename(bundle)}`)).map(({ functions }) => functions)
  })
  const hasRun = new Uint8Array(source.length)
  for (const functions of counted) {
    const own = new Uint8Array(source.length)
    // V8 lists outer ranges before those within them.
    for (const { startOffset, endOffset, count } of functions.flatMap(({ ranges }) => ranges))
      own.fill(count > 0 ? 1 : 0, startOffset, endOffset)
    for (let at = 0; at < own.length; at++) hasRun[at] ||= own[at] as number
  }
  const named = counted.flat().filter(({ functionName }) => /^[#a-z]/.test(functionName))
  const functionAt = (at: number): string => {
    const around = named.filter(
      ({ ranges: [whole] }) => whole !== undefined && whole.startOffset <= at && at < whole.endOffset,
    )
    return (
      around.toSorted((a, b) => (a.ranges[0]?.startOffset ?? 0) - (b.ranges[0]?.startOffset ?? 0))[0]?.functionName ??
      ''
    )
  }
  const heads = [...source.matchAll(MODULE)]
  const core = { chars: 0, run: 0 }
  const untaken: Untaken[] = []
  for (const [index, head] of heads.entries()) {
    const [file, end] = [head[1] as string, heads[index + 1]?.index ?? source.length]
    if (!file.startsWith('src/core/')) continue
    const part = hasRun.subarray(head.index, end)
    core.chars += part.length
    core.run += part.reduce((sum, one) => sum + one, 0)
    if (!DATA_FILES.test(file)) continue
    for (let from = part.indexOf(0); from >= 0;) {
      const to = part.includes(1, from) ? part.indexOf(1, from) : part.length
      const text = source
        .slice(head.index + from, head.index + to)
        .replaceAll(/\s+/g, ' ')
        .trim()
      const where = { file: file.slice('src/core/'.length), function: functionAt(head.index + from) }
      // The line on which it begins has its condition.
      const line = source
        .slice(source.lastIndexOf('\n', head.index + from) + 1, head.index + to)
        .replaceAll(/\s+/g, ' ')
        .trim()
      if (IS_STATEMENT.test(text))
        untaken.push({ ...where, text: line.slice(0, TEXT_CHARS), reason: reasonFor({ ...where, text: line }) })
      from = part.indexOf(0, to)
    }
  }
  return { coreShare: core.run / core.chars, untaken }
}

export function linesOf({ coreShare, untaken }: Branches): readonly string[] {
  const groups = Map.groupBy(untaken, ({ reason }) => reason ?? 'NO REASON IS KNOWN')
  return [
    `${(100 * coreShare).toFixed(1)} % of src/core has run. ${untaken.length} branches that concern stored data were never taken:`,
    ...groups
      .entries()
      .flatMap(([reason, all]) => [`  ${reason}`, ...all.map((one) => `    ${one.file} ${one.function}: ${one.text}`)]),
    '',
  ]
}
