/** `quorate get`, `put`, `delete` and `scan` for a keyspace of registers. */
import type { RangeOptions } from '../../api/calls/call-options.ts'
import { asCpRead, asCpWrite, checkMajority } from '../../api/calls/cp-levels.ts'
import type { ChangeOptions } from '../../api/calls/call-options.ts'
import type { CpKeyspace } from '../../api/keyspaces/cp-keyspace.ts'
import type { Changed } from '../../api/keyspaces/register.ts'
import { withoutUndefined } from '../../api/service/replica-settings.ts'
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import { valueText } from '../../http/json/json-text.ts'
import type { Input, Option } from '../terminal/command.ts'
import { Failed } from '../terminal/failure.ts'
import { keyText } from '../terminal/key-words.ts'
import type { Output } from '../terminal/output.ts'

export const REVISION_OPTION: Option = {
  value: 'N',
  help: 'in a CP keyspace: change the key only if it has this revision; 0 if it must not exist',
}

export async function getRegister(keyspace: CpKeyspace, input: Input, output: Output): Promise<void> {
  const key = input.positional(1)
  const { level = 'linearizable' } = asCpRead({ level: input.text('level'), ...boundOf(input) }, 'key')
  if (level !== 'linearizable' && level !== 'stale') {
    throw invalid(
      `--level is ${shown(level)}: registers are read linearizable, the default, stale, or at one, quorum or all`,
    )
  }
  const register = await keyspace.get(key, { level, ...boundOf(input) })
  if (!register.found) throw new Failed(`not found: key ${shown(key)} in keyspace ${keyspace.name}.`, register)
  output.printValue(register, valueText(register.value))
  if (!output.forPerson) return
  output.remark(`level ${register.receipt.level}, ${register.receipt.ms.toFixed(1)} ms; revision: ${register.revision}`)
}

export async function putRegister(keyspace: CpKeyspace, value: unknown, input: Input, output: Output): Promise<void> {
  printChanged(await atLevel(keyspace, input).put(input.positional(1), value, changeOptions(input)), output)
}

export async function deleteRegister(keyspace: CpKeyspace, input: Input, output: Output): Promise<void> {
  printChanged(await atLevel(keyspace, input).delete(input.positional(1), changeOptions(input)), output)
}

export async function scanRegisters(keyspace: CpKeyspace, input: Input, output: Output): Promise<void> {
  for await (const { key, entry } of keyspace.scan(rangeOf(input))) {
    printEntry(output, key, () => {
      const { found, value, revision, expiresAt } = entry
      return { data: { found, value, revision, expiresAt }, text: valueText(value) }
    })
  }
}

/** The key range of a scan. */
export function rangeOf(input: Input): RangeOptions {
  const limit = input.number('limit', { min: 1, max: Number.MAX_SAFE_INTEGER })
  return {
    prefix: input.text('prefix') ?? '',
    after: input.text('after') ?? '',
    before: input.text('before'),
    reverse: input.flag('reverse'),
    limit,
  }
}

/** Prints one line of a scan. An unreadable value is reported in its line, and the scan continues. */
export function printEntry(
  output: Output,
  key: string,
  format: () => { readonly data: object; readonly text: string },
): void {
  const name = output.style('cyan', keyText(key))
  try {
    const { data, text } = format()
    output.printValue({ key, ...data }, `${name}\t${text}`)
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error
    output.print({ key, found: true, error }, `${name}\t${error.code}: ${error.message}`)
  }
}

/** The time to live of a write. */
export function ttlOf(input: Input): { readonly ttlMs?: number | 'keep' } {
  if (input.text('ttl-ms') === 'keep') return { ttlMs: 'keep' }
  const ttlMs = input.number('ttl-ms', { min: 1, max: Number.MAX_SAFE_INTEGER })
  return ttlMs === undefined ? {} : { ttlMs }
}

export function boundOf(input: Input): { readonly maxStaleMs?: number } {
  const maxStaleMs = input.number('max-stale-ms', { min: 0, max: Number.MAX_SAFE_INTEGER })
  return maxStaleMs === undefined ? {} : { maxStaleMs }
}

/** Throws unless the keyspace honours the level of the command. */
function atLevel(keyspace: CpKeyspace, input: Input): CpKeyspace {
  return asCpWrite({ level: input.text('level') }).isAtQuorum ? keyspace.checking(checkMajority) : keyspace
}

function changeOptions(input: Input): ChangeOptions {
  if (input.text('context') !== undefined) throw invalid('--context is not for registers: use --if-revision')
  const ifRevision = input.number('if-revision', { min: 0, max: Number.MAX_SAFE_INTEGER })
  return { ...ttlOf(input), ...withoutUndefined({ ifRevision, operation: input.text('operation') }) }
}

function printChanged(changed: Changed, output: Output): void {
  const { revision, receipt } = changed
  const text = `ok: revision ${revision}, on ${receipt.reached} of ${Object.keys(receipt.replicas).length} replicas`
  output.print(changed, `${text} in ${receipt.ms.toFixed(1)} ms`)
}
