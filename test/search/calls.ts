/** Makes the calls of a plan through the public API, and records what each caller sees. */
import { setTimeout as sleep } from 'node:timers/promises'
import { QuorateError, type MapOptions, type Receipt, type ReplicatedMap, type Store } from '../../src/index.ts'
import { AcknowledgedLaw } from './acknowledged.ts'
import { textOf, valuesOf, type Operation, type Tenure } from './history.ts'
import { DELETES, isAmong, READS, type Call, type Lock, type MapPlan } from './plan.ts'
import type { Caller, Site } from './site.ts'
import { ServedLaw } from './served.ts'

type Result = Partial<Pick<Operation, 'seen' | 'shown' | 'outcome' | 'isHinted' | 'isUnsure' | 'answered'>>

const stored = ({ sloppy, strict, settled }: Readonly<Record<'sloppy' | 'strict' | 'settled', boolean>>): Result => ({
  isHinted: sloppy || !settled,
  isUnsure: !strict,
})
/** A read of a map that does not exist asks the registry, and one from memory asks nobody. */
function answersIn({ replicas }: Receipt): Result {
  const answered = Object.keys(replicas).filter((id) => replicas[id]?.ms !== undefined)
  return answered.length === 0 ? {} : { answered }
}
const levelIn = ({ level }: Operation): object => (level === undefined ? {} : { level })

async function onTyped(store: Store, options: MapPlan, operation: Operation): Promise<Result> {
  const { map: name, key, value } = operation
  const how = levelIn(operation)
  const map = store.map(name, options as { type: 'counter' })
  if (value === undefined) return { seen: valuesOf(key, await map.get(key, how)) }
  if (value === null) return stored(await map.delete(key, how))
  if (options.type === 'counter') return stored(await map.add(key, 1, how))
  if (options.type === 'set')
    return stored(await store.map<string>(name, options as { type: 'set' }).add(key, value, how))
  return stored(await store.map<number>(name, options as { type: 'map' }).set(key, value, 1, how))
}

async function watched(
  map: ReplicatedMap<string>,
  { key, wasStored }: { readonly key: string; readonly wasStored: boolean },
): Promise<Result> {
  const values: unknown[] = []
  for await (const event of map.watch({ key, signal: AbortSignal.timeout(3_000) })) values.push(event.value)
  if (values.length === 0 && wasStored) throw new QuorateError('QUORATE_TIMEOUT', 'the watcher has given no value')
  return values.length === 0 ? {} : { seen: valuesOf(key, values), shown: valuesOf(key, values[0]) }
}

/** Returns a function that carries out the part of a call for one key. The keys of a bulk call share one call. */
function onMap(
  store: Store,
  options: MapPlan,
  { bytes = 0, keys, map: name, wasStored = false }: Call,
  all: readonly Operation[],
): (operation: Operation) => Promise<Result> {
  const padded = ({ value }: Operation): string => String(value).padEnd(bytes)
  let written: Promise<unknown> | undefined
  let read: Promise<{ get(key: string): unknown }> | undefined
  return async (operation) => {
    if (options.type !== undefined) return onTyped(store, options, operation)
    const map = store.map<string>(name, options as MapOptions<string>)
    const [{ key }, how, value] = [operation, levelIn(operation), padded(operation)]
    const saw = (found: unknown): Result => ({ seen: valuesOf(key, found) })
    // Paxos can choose an earlier result of the function than its last, so the padding of a CP value numbers the attempt.
    const [inputs, isCp] = [[] as unknown[], options.mode === 'cp']
    const change = (old: unknown): string => {
      const attempt = inputs.push(old) - 1
      return isCp ? value + ' '.repeat(attempt) : value
    }
    const changed = (result = ''): Result => saw(inputs.at(isCp ? result.length - value.length : -1))
    switch (operation.kind) {
      case 'set':
        return stored(await map.set(key, value, how))
      case 'setMany':
        return (written ??= map.setMany(
          all.map((one) => [one.key, padded(one)]),
          how,
        )).then(() => ({}))
      case 'update':
        return map.update(key, change, how).then(changed)
      case 'transact':
        return map.transact([key], ([old]) => [change(old)]).then(([result]) => changed(result))
      case 'setIfAbsent':
        return (await map.setIfAbsent(key, value)) ? { seen: [] } : { outcome: 'declined' }
      case 'delete':
        return stored(await map.delete(key, how))
      case 'clear':
        return { outcome: (await map.clear({ prefix: key })) === 0 ? 'none' : 'ok' }
      case 'getAndDelete':
        return saw(await map.getAndDelete(key))
      case 'get':
        return map.details(key, how).then(({ siblings, receipt, value: winner }) => ({
          ...saw(siblings),
          shown: valuesOf(key, winner),
          isUnsure: !receipt.strict,
          ...answersIn(receipt),
        }))
      case 'has':
        return (await map.has(key, how)) ? {} : { seen: [] }
      case 'getMany':
        return saw((await (read ??= map.getMany(keys, how))).get(key))
      case 'bounded get':
        return saw(await map.get(key, { maxStaleMs: 500 }))
      case 'scan':
        return saw((await map.values({ prefix: key, ...how }).next()).value)
      case 'watch':
        return watched(map, { key, wasStored })
    }
  }
}

/** A last-writer-wins map refuses a strict update, so a set takes the place of any that may be one. */
function allowedIn({ conflicts, r, read }: MapPlan, call: Call): Call {
  const isWeak = call.level === 'one' && r === undefined && read === undefined
  return conflicts === 'lww' && call.kind === 'update' && !isWeak ? { ...call, kind: 'set' } : call
}

export class Calls {
  readonly operations: Operation[] = []
  /** The number of calls that stories have made. */
  ofStories = 0
  readonly served: ServedLaw
  readonly acknowledged: AcknowledgedLaw
  readonly #site: Site
  #values = 0

  constructor(site: Site) {
    this.#site = site
    this.served = new ServedLaw(site)
    this.acknowledged = new AcknowledgedLaw(site, this.served.definitions)
  }

  /** Resolves when the call has ended, which it never does if its process is killed. */
  async make(caller: Caller, drawn: Call, { isNoted = true } = {}): Promise<readonly Operation[]> {
    const { pods, ledger, plan } = this.#site
    const call = allowedIn(plan.maps[drawn.map] as MapPlan, drawn)
    const { kind, map, keys, level } = call
    const options = plan.maps[map] as MapPlan
    const operations = keys.map((key): Operation => ({
      kind,
      by: caller.name,
      cluster: this.#site.clusterOf(caller),
      map,
      key,
      level,
      value: this.#valueOf(call, key),
      beganAtMs: pods.nowMs,
      endedAtMs: Infinity,
      outcome: 'unknown',
      isUnsure: isAmong(READS, kind) && this.#isApart(caller),
      isBehindRemoval: this.#site.isBehindRemoval(caller),
    }))
    this.operations.push(...operations)
    const judge = kind === 'watch' && call.wasStored !== true ? undefined : this.served.begin(caller, operations)
    let failure: string | undefined
    const carryOut = onMap(caller.store, options, call, operations)
    const ends = operations.map(async (operation) => {
      const acknowledge = operation.value === undefined ? undefined : ledger.begin(operation)
      const holdAgainstLevel = this.acknowledged.begin(caller, operation)
      try {
        const result = await caller.machine.run(() => carryOut(operation))
        Object.assign(operation, { outcome: 'ok', endedAtMs: pods.nowMs }, result)
      } catch (error) {
        failure ??= (error as Error).message
        const isOfMap = level === undefined && options.level === undefined && kind !== 'bounded get'
        if (isOfMap && plan.setting.opensEarly === true && (error as QuorateError).code === 'QUORATE_INVALID_OPTION')
          this.#site.report({ kind: 'served/options', what: `${textOf(operation)} is refused: ${failure}` })
        // A bulk call that fails may have written its other keys.
        if (error instanceof QuorateError && error.outcome === 'none' && kind !== 'setMany') operation.outcome = 'none'
        return this.codeOf(error)
      }
      if (operation.outcome !== 'ok') return operation.outcome
      acknowledge?.()
      holdAgainstLevel()
      const disks = [...(ledger.fates.get(operation)?.keepers ?? [])].join(' ')
      return [
        operation.seen && `saw ${(operation.shown ?? operation.seen).join(' ') || 'nothing'}`,
        acknowledge && `ok [${disks}]`,
      ]
        .filter(Boolean)
        .join(', ')
    })
    const given = [
      ...operations.map(({ key, value }) => (value ? `${key}=${value}` : key)),
      ...(level === undefined ? [] : [level]),
    ]
    const line = pods.timeline.length
    if (isNoted) pods.note(caller, `${kind}(${given.join(', ')})`)
    const results = new Set(await Promise.all(ends))
    judge?.(failure)
    if (isNoted) pods.timeline[line] += ` -> ${[...results].join('; ')}`
    return operations
  }

  async lock(caller: Caller, { forMs }: Lock): Promise<void> {
    const { pods } = this.#site
    await this.hold(caller, forMs, (token) => pods.note(caller, `holds the lock with token ${token}`)).catch((error) =>
      pods.note(caller, `withLock -> ${this.codeOf(error)}`),
    )
  }

  /** Takes the lock, and records its tenure. Rejects as `withLock` does. */
  hold(caller: Caller, forMs: number, onHeld: (token: number) => void): Promise<void> {
    const { pods, tenures } = this.#site
    const work = async ({ token, signal }: { readonly token: number; readonly signal: AbortSignal }): Promise<void> => {
      const tenure: Tenure = {
        by: caller.name,
        cluster: this.#site.clusterOf(caller),
        token,
        beganAtMs: pods.nowMs,
        endedAtMs: Infinity,
      }
      tenures.push(tenure)
      onHeld(token)
      await Promise.allSettled([sleep(forMs, undefined, { signal })])
      tenure.endedAtMs = Math.min(tenure.endedAtMs, pods.nowMs)
    }
    return caller.machine.run(() => caller.store.withLock('job', work))
  }

  #isApart({ machine, store }: Caller): boolean {
    const members = machine.run(() => store.members())
    return 2 * members.filter(({ state }) => state === 'reachable').length < members.length
  }

  #valueOf({ kind, map }: Call, key: string): Operation['value'] {
    if (isAmong(READS, kind)) return undefined
    if (isAmong(DELETES, kind)) return null
    return `<${this.#site.plan.maps[map]?.type === 'counter' ? key : String(++this.#values).padStart(4, '0')}>`
  }

  /** Reports an error that the store must not throw. */
  codeOf(error: unknown): string {
    if (error instanceof QuorateError && error.code !== 'QUORATE_INVARIANT') return `${error.code}, ${error.outcome}`
    this.#site.report({ kind: 'alive/exception', what: `a call throws ${(error as Error).stack}` })
    return String(error)
  }
}
