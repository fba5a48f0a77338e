/** Changes the options of a keyspace while it is in use: runs the steps in order, and copies the keys between them. */
import type { GetResult } from '../../core/ap/get-plan.ts'
import type { Coordinator } from '../../core/coordinator/coordinator.ts'
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import type { AlterResult } from '../../core/registry/alter.ts'
import type { RegisterResult } from '../../core/registers/register-write.ts'
import type { Keyspace } from '../../core/requests/keyspace.ts'
import type { CallOptions } from '../calls/call-options.ts'
import { pagesOf, type KeyspaceConfig } from './keyspace-calls.ts'
import { afterProgress } from '../../core/base/errors.ts'
import { allOf, many } from '../calls/many.ts'
import { PassThrough, start } from '../calls/tickets.ts'

export interface Alteration {
  readonly coordinator: Coordinator
  readonly config: Pick<KeyspaceConfig, 'gate' | 'limits'>
  /** The registered definition, and the target. */
  readonly present: KeyspaceDefinition
  readonly wanted: KeyspaceDefinition
  /** Whether the same call has already changed `n`. */
  readonly hasMoved?: boolean
  /** As in `AlterPlan`. */
  readonly ifUnclaimed?: boolean
}

/** The most attempts to copy a key. */
const TRIES = 3

/** Resolves to the definition that is finally registered. */
export async function alter(alteration: Alteration, options: CallOptions): Promise<KeyspaceDefinition> {
  const { wanted, config, ifUnclaimed } = alteration
  const { signal, timeoutMs } = options
  let { present, hasMoved: hasBegun = false } = alteration
  const failed = (error: unknown): never => {
    throw hasBegun ? afterProgress(error) : error
  }
  for (let isCopied = false; ; isCopied = true) {
    const call = {
      kind: 'alter',
      tag: new PassThrough<AlterResult>(),
      name: wanted.name,
      present,
      wanted,
      isCopied,
      ifUnclaimed,
      timeoutMs,
    } as const
    const { definition, needsCopy } = await start(config.gate, call, signal).catch(failed)
    if (!needsCopy) return definition
    present = definition
    hasBegun = true
    await copyKeys(alteration, present, options).catch(failed)
  }
}

type Scannable = Pick<KeyspaceConfig, 'gate' | 'name' | 'timeouts' | 'open'> & { readonly opened: () => Keyspace }

/** What a scan needs of a keyspace for which there is no handle. */
export function configOf(
  { coordinator, config }: Pick<Alteration, 'coordinator' | 'config'>,
  definition: KeyspaceDefinition,
): Scannable {
  const keyspace = coordinator.keyspace({ definition, repair: undefined, timeoutMs: undefined })
  const timeouts = { handleMs: keyspace.timeoutMs, storeMs: keyspace.timeoutMs }
  return {
    gate: config.gate,
    timeouts,
    name: keyspace.name,
    open: () => Promise.resolve(keyspace),
    opened: () => keyspace,
  }
}

/** Reads every key from all its replicas. Blocking repair leaves the value on an old and on a new write quorum. */
async function copyKeys(alteration: Alteration, definition: KeyspaceDefinition, options: CallOptions): Promise<void> {
  const { config } = alteration
  const opened = configOf(alteration, definition)
  const keyspace = opened.opened()
  const all = { prefix: '', after: '', limit: Infinity }
  for await (const page of pagesOf(opened, all, { ...options, level: 'all' })) {
    let keys = page.map(({ key }) => key)
    for (let tries = TRIES; keys.length > 0; tries--) {
      const outcome = await many({
        keys,
        inFlightMax: config.limits.inFlightMax,
        prepare: (key) => ({ bytes: 0, run: () => copyKey({ config, keyspace, key }, options) }),
      })
      keys = [...outcome.errors.keys()]
      if (tries === 1 || options.signal?.aborted === true) allOf(outcome)
    }
  }
}

function copyKey(
  { config, keyspace, key }: Pick<Alteration, 'config'> & { readonly keyspace: Keyspace; readonly key: string },
  { signal, timeoutMs }: CallOptions,
): Promise<unknown> {
  const at = { keyspace, key, timeoutMs }
  if (keyspace.definition.mode === 'cp') {
    return start(
      config.gate,
      { kind: 'register-get', tag: new PassThrough<RegisterResult>(), ...at, stale: false },
      signal,
    )
  }
  const read = { kind: 'get', tag: new PassThrough<GetResult>(), ...at, level: 'all', repair: 'blocking' } as const
  return start(config.gate, read, signal)
}
