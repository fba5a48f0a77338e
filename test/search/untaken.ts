/** The files that decide whether stored data is deleted, overwritten or skipped, and why the search does not reach some of their branches. */

export const DATA_FILES =
  /^src\/core\/(?:tombstones\/|hints\/hint-store|offers\/(?:leftovers|hint-offers|offer-receiver|verdicts)|ap\/record-merger|registers\/acceptors|registry\/record-eraser|model\/records\/(?:tombstone|merge|dotted-record|lww-record|register-record|returning))/

/** By reason: the files, or the functions of files. */
const REASONS: Readonly<Record<string, readonly string[]>> = {}

export function reasonFor(where: { readonly file: string; readonly function: string }): string | undefined {
  const name = `${where.file} ${where.function}`
  return Object.keys(REASONS).find((reason) => REASONS[reason]?.includes(name))
}
