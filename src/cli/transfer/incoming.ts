/** The entries of an imported file, independent of its format. */
import type { DecimalMark } from '../../core/base/number-text.ts'
import { shown } from '../../core/base/shape.ts'
import { keyTextOf } from './mongo-json.ts'
import { faultAt } from '../../runtime/system/text-file.ts'

/** One value of a key, or a delete that is concurrent with the other versions. */
export interface IncomingVersion {
  /** `undefined` for a delete. */
  readonly value: unknown
  /** In Unix milliseconds; omitted for no expiry. */
  readonly expiresAtMs?: number
}

export interface Incoming {
  /** The entry's line in the file, from 1. */
  readonly line: number
  readonly key: string
  /** Several for siblings, in the order in which they are to be written. */
  readonly versions: readonly IncomingVersion[]
  /** The approximate size of the entry in the file. */
  readonly chars: number
}

export const FORMATS = ['json', 'object', 'csv', 'dump', 'etcd', 'consul', 'dynamodb'] as const

export interface ReadOptions {
  /** Detected by default. `json` is lines or a list of objects, `object` is one object of keys and values, and `dump` the text of a database. */
  readonly format: (typeof FORMATS)[number] | undefined
  readonly encoding: string | undefined
  /** The size limit of a row, or of an element of a list. */
  readonly entryCharsMax: number
  readonly omissions: Omissions
  /** Joins the parts of a key. */
  readonly keySeparator: string
  /** The fields that make up the key, for files that do not call it `key`. */
  readonly keyFields: readonly string[]
  /** Columns that hold numbers, in a CSV file. */
  readonly numberColumns: readonly string[]
  /** The line of a CSV file that has the titles. By default it is the first that names the key. */
  readonly headerLine?: number | undefined
  /** The decimal mark of a CSV file, if it is known. */
  readonly decimal: DecimalMark | undefined
}

/** Counts the parts of a file that are not imported as one might expect, by message. */
export class Omissions {
  readonly #found = new Map<string, { count: number; readonly line: number; readonly isLoss: boolean }>()

  /** `isLoss`: something of the file is missing in the keyspace, so the command fails in the end. */
  note(what: string, line: number, isLoss = false): void {
    const found = this.#found.get(what) ?? { count: 0, line, isLoss }
    found.count++
    this.#found.set(what, found)
  }

  get all(): readonly {
    readonly what: string
    readonly count: number
    readonly line: number
    readonly isLoss: boolean
  }[] {
    return [...this.#found].map(([what, found]) => ({ what, ...found }))
  }
}

/** Converts rows to entries, batch by batch. Entries before an invalid row are yielded before the error is thrown. */
export async function* entriesOf<R>(
  batches: AsyncIterable<readonly R[]>,
  entryOf: (row: R) => Incoming | undefined,
): AsyncGenerator<readonly Incoming[]> {
  for await (const rows of batches) {
    const entries: Incoming[] = []
    for (const row of rows) {
      try {
        const entry = entryOf(row)
        if (entry !== undefined) entries.push(entry)
      } catch (error) {
        yield entries
        throw error
      }
    }
    yield entries
  }
}

/** The key of an entry whose fields are known by name. Several fields are joined. */
export function keyFrom(
  fields: ReadonlyMap<string, unknown>,
  { keyFields: names, keySeparator }: Pick<ReadOptions, 'keyFields' | 'keySeparator'>,
  line: number,
): string {
  const parts = names.map((name, at) => {
    const part = keyTextOf(fields.get(name))
    if (part === undefined || part === '') throw faultAt(line, `${shown(name)} is missing, so it cannot be the key`)
    if (typeof part !== 'string' && typeof part !== 'number' && typeof part !== 'bigint') {
      throw faultAt(line, `${shown(name)} is neither a text nor a number, so it cannot be the key`)
    }
    const text = String(part)
    // Otherwise two entries could get one key, and the second would replace the first.
    if (at < names.length - 1 && `${text}${keySeparator}`.indexOf(keySeparator) < text.length) {
      const advice = 'name another one with --key-separator'
      throw faultAt(
        line,
        `${shown(name)} is ${shown(text)}, and ${shown(keySeparator)} separates the parts of a key: ${advice}`,
      )
    }
    return text
  })
  return parts.join(keySeparator)
}
