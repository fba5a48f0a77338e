/**
 * Files for tests of `quorate import`, and what is read from them.
 */
import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { entriesIn } from '../../src/cli/transfer/entries-in.ts'
import { Omissions, type ReadOptions } from '../../src/cli/transfer/incoming.ts'

const folder = mkdtempSync(path.join(tmpdir(), 'transfer-'))
let files = 0

/** The path of a new file. */
export function fileOf(content: string | Uint8Array, ending = ''): string {
  const file = path.join(folder, `${files++}${ending}`)
  writeFileSync(file, content)
  return file
}

export interface Options {
  readonly key?: readonly string[]
  readonly number?: readonly string[]
  readonly decimal?: '.' | ','
  readonly encoding?: string
  readonly format?: ReadOptions['format']
  readonly keySeparator?: string
  readonly headerLine?: number
}

export interface Found {
  /** Values by key; of siblings the list of their versions. */
  readonly entries: Readonly<Record<string, unknown>>
  readonly lines: readonly number[]
  /** What was wrong with the rest of the file. */
  readonly problem: string | undefined
  /** What is said beside the entries. Omitted if nothing is. */
  readonly notes?: readonly string[]
}

export async function read(content: string | Uint8Array, options: Options = {}): Promise<Found> {
  const entries: [string, unknown][] = []
  const lines: number[] = []
  const { key: keyFields = [], number: numberColumns = [], decimal, encoding, format, keySeparator = '/' } = options
  const omissions = new Omissions()
  const how = { keyFields, numberColumns, decimal, encoding, format, keySeparator, omissions, entryCharsMax: 2 ** 20 }
  const found = (problem?: string): Found => {
    const notes = omissions.all.map(({ what, count, line }) => `${count} from line ${line}: ${what}`)
    return { entries: Object.fromEntries(entries), lines, problem, ...(notes.length > 0 && { notes }) }
  }
  try {
    for await (const batch of entriesIn(fileOf(content), { ...how, headerLine: options.headerLine })) {
      for (const { key, versions, line } of batch) {
        entries.push([key, versions.length === 1 ? versions[0]?.value : versions])
        lines.push(line)
      }
    }
    return found()
  } catch (error) {
    return found((error as Error).message)
  }
}
