/** Finds comments that name a file which does not exist. */
import { posix } from 'node:path'
import type { SourceFile } from './rules.ts'

const COMMENT_LINE = /^\s*(?:\/\*|\*|\/\/)/
/** Not after `*` or `:`, as in a pattern or a URL. */
const NAMED_FILE = /(?<![\w*:/.-])(?:\.\.?\/)*(?:[\w-]+\/)*[\w-]+(?:\.test)?\.(?:ts|md)\b/g

/** A comment may give a path from its own folder, or any end of a path. */
export function missingFiles(files: readonly SourceFile[], existing: readonly string[]): string[] {
  const ends = new Set(existing.flatMap((path) => path.split('/').map((_, at, parts) => parts.slice(at).join('/'))))
  return files.flatMap(({ path, text }) =>
    text.split('\n').flatMap((line, at) => {
      const named = COMMENT_LINE.test(line) ? (line.match(NAMED_FILE) ?? []) : []
      return named
        .filter((name) => !ends.has(name) && !ends.has(posix.join(posix.dirname(path), name)))
        .map((name) => `${path}:${at + 1} ${name}`)
    }),
  )
}
