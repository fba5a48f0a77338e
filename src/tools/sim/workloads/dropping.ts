/**
 * A workload that repeatedly creates, uses and drops a further keyspace, with other options each time.
 *
 * Each value contains the number of earlier drops, and each key is written once. So a read shows whether a value was
 * resurrected. At the end all acknowledged writes of the last keyspace must exist, and nothing else on any disk.
 */
import { QuorateError } from '../../../core/base/errors.ts'
import type { Random } from '../../../core/base/random.ts'
import type { GetResult } from '../../../core/ap/get-plan.ts'
import type { Coordinator } from '../../../core/coordinator/coordinator.ts'
import {
  definitionFingerprint,
  definitionText,
  type KeyspaceDefinition,
} from '../../../core/model/options/keyspace-definition.ts'
import type { Level } from '../../../core/model/quorum/level.ts'
import type { RegisterResult } from '../../../core/registers/register-write.ts'
import type { DropResult } from '../../../core/registry/drop.ts'
import type { OpenResult } from '../../../core/registry/open.ts'
import { droppedIn, registeredIn } from '../../../core/registry/registered-keyspaces.ts'
import type { Keyspace } from '../../../core/requests/keyspace.ts'
import { callHost, endOf, isResult, type Texts } from './caller.ts'
import type { SimDisk } from '../world/disk.ts'
import type { CallMaker, SimHost } from '../world/host.ts'
import type { Simulator } from '../world/simulator.ts'

export interface DroppingParts {
  readonly simulator: Simulator
  readonly random: Random
  readonly hosts: readonly SimHost[]
  readonly texts: Texts
  /** The keyspace of the run, whose quorums these keyspaces share. */
  readonly definition: KeyspaceDefinition
  /** The time in which calls begin. */
  readonly durationMs: number
}

/** A keyspace that was opened in one run of a process. */
interface Opened {
  readonly host: SimHost
  readonly boot: number
  readonly definition: KeyspaceDefinition
}

interface Reading extends Pick<Opened, 'host' | 'definition'> {
  readonly level?: Level
}

interface Written {
  readonly definition: KeyspaceDefinition
  readonly key: string
  readonly value: string
}

const NAME = 'passing'
const CALLS = 120
const DROPS = 6
const TIMEOUT_MS = 2000
const TRIES = 20
const PAUSE_MS = 1000

export class Dropping {
  /** Values and records that have outlived their keyspace, and acknowledged writes that were lost. */
  readonly problems: string[] = []
  /** The number of drops that a call has reported. */
  dropped = 0
  readonly #parts: DroppingParts
  readonly #opened: Opened[] = []
  readonly #written: Written[] = []
  readonly #keyspaces = new WeakMap<Coordinator, Map<string, Keyspace>>()
  #writes = 0

  constructor(parts: DroppingParts) {
    this.#parts = parts
  }

  start(): void {
    const { simulator, random, durationMs } = this.#parts
    for (let i = 0; i < CALLS; i++) simulator.after(random.fraction() * durationMs, () => this.#act())
    for (let i = 0; i < DROPS; i++) simulator.after(random.fraction() * durationMs, () => this.#drop())
  }

  #act(): void {
    const { random } = this.#parts
    const opened = random.chance(0.2) ? undefined : this.#pick()
    if (opened === undefined) this.#open()
    else if (random.chance(0.6)) this.#write(opened)
    else this.#read(opened, random.pick(['k1', ...this.#written.map(({ key }) => key)]))
  }

  /** Prefers the latest ones. */
  #pick(): Opened | undefined {
    const { random } = this.#parts
    const usable = this.#opened.filter(({ host, boot }) => host.isReady && host.boot === boot)
    return usable.at(-1 - random.below(Math.min(usable.length, random.chance(0.8) ? 3 : usable.length)))
  }

  #anyHost(): SimHost | undefined {
    const ready = this.#parts.hosts.filter((host) => host.isReady)
    return ready.length === 0 ? undefined : this.#parts.random.pick(ready)
  }

  /** With options of its own, or with the registered ones. */
  #open(done: (definition: KeyspaceDefinition | undefined) => void = () => {}, adopts = false): void {
    const host = this.#anyHost()
    const { random } = this.#parts
    if (host === undefined) return done(undefined)
    const { boot } = host
    const definition = adopts || random.chance(0.3) ? undefined : this.#draw()
    this.#call(
      host,
      ({ tag }) => ({ kind: 'open', tag, name: NAME, definition, timeoutMs: TIMEOUT_MS }),
      (result) => {
        const registered = isResult(result) ? (result as OpenResult).definition : undefined
        if (registered !== undefined) this.#opened.push({ host, boot, definition: registered })
        done(registered)
      },
    )
  }

  #draw(): KeyspaceDefinition {
    const { random, definition } = this.#parts
    const { type: _, ...options } = { ...definition, name: NAME }
    const conflicts = options.mode === 'cp' ? 'registers' : random.pick(['siblings', 'lww'] as const)
    return { ...options, conflicts }
  }

  #drop(): void {
    const host = this.#anyHost()
    if (host === undefined) return
    this.#call(
      host,
      ({ tag }) => ({ kind: 'drop', tag, name: NAME, timeoutMs: TIMEOUT_MS }),
      (result) => {
        if (isResult(result) && (result as DropResult).isDropped) this.dropped++
      },
    )
  }

  #write({ host, definition }: Opened): void {
    const key = `k${++this.#writes}`
    const value = `${definition.drops ?? 0}.${key}`
    const bytes = this.#parts.texts.bytesOf(value)
    const change = { kind: 'set', value: bytes, ifRevision: undefined } as const
    let isWrite = true
    const make: CallMaker = ({ coordinator, tag }) => {
      const call = { tag, keyspace: this.#keyspaceOf(coordinator, definition), key, timeoutMs: TIMEOUT_MS }
      // Decided when the process runs: its clock can jump during a pause.
      isWrite = mayWrite(host, definition)
      if (!isWrite) return { ...call, kind: 'get' }
      return definition.mode === 'cp' ? { ...call, kind: 'change', change } : { ...call, kind: 'put', value: bytes }
    }
    this.#call(host, make, (result) => {
      if (isWrite && isResult(result)) this.#written.push({ definition, key, value })
    })
  }

  #read(
    { host, definition, level }: Reading,
    key: string,
    done: (values: readonly string[] | Error) => void = () => {},
  ): void {
    const isCp = definition.mode === 'cp'
    const make: CallMaker = ({ coordinator, tag }) => {
      const call = { tag, keyspace: this.#keyspaceOf(coordinator, definition), key, timeoutMs: TIMEOUT_MS }
      return isCp ? { ...call, kind: 'register-get', stale: false } : { ...call, kind: 'get', level }
    }
    this.#call(host, make, (result) => {
      if (!isResult(result)) return done(result instanceof Error ? result : new Error(endOf(result).why))
      const { texts } = this.#parts
      const values = isCp ? valuesIn(result as RegisterResult) : texts.valuesOf((result as GetResult).record)
      const drops = definition.drops ?? 0
      for (const value of values) {
        if (!value.startsWith(`${drops}.`)) this.problems.push(`keyspace ${drops} of ${NAME} has ${value} in ${key}`)
      }
      done(values)
    })
  }

  /** Each process has a handle of its own. */
  #keyspaceOf(coordinator: Coordinator, definition: KeyspaceDefinition): Keyspace {
    const known = this.#keyspaces.get(coordinator) ?? new Map<string, Keyspace>()
    this.#keyspaces.set(coordinator, known)
    const text = definitionText(definition)
    const keyspace = known.get(text) ?? coordinator.keyspace({ definition, repair: undefined, timeoutMs: undefined })
    known.set(text, keyspace)
    return keyspace
  }

  #call(host: SimHost, make: CallMaker, done: (result: unknown) => void): void {
    const how = { host, session: undefined, level: undefined, timeoutMs: TIMEOUT_MS, giveUpMs: 2 * TIMEOUT_MS }
    callHost({ simulator: this.#parts.simulator, how }, make, done)
  }

  /**
   * Checks the remaining data, once all faults have healed.
   *
   * @param keepsWrites whether no disk was lost that had acknowledged writes
   */
  check({ keepsWrites }: { readonly keepsWrites: boolean }): void {
    const now = this.#awaitAgreement()
    if (now === undefined) return
    const stale = this.#opened.filter(({ definition }) => (definition.drops ?? 0) < now.drops)
    for (const { host, boot, definition } of stale) {
      if (!host.isReady || host.boot !== boot) continue
      this.#read({ host, definition }, 'k1', (found) => {
        if (found instanceof QuorateError && found.code === 'QUORATE_KEYSPACE_DROPPED') return
        const what = found instanceof Error ? found.message : `read ${found.join()}`
        this.problems.push(`${host.config.name} still uses a dropped keyspace: ${what}`)
      })
    }
    this.#parts.simulator.runFor(3 * TIMEOUT_MS)
    if (keepsWrites && now.definition !== undefined) this.#checkWrites(now.definition)
  }

  #checkWrites(definition: KeyspaceDefinition): void {
    const { simulator } = this.#parts
    const open = new Set(
      this.#written.filter((written) => definitionText(written.definition) === definitionText(definition)),
    )
    for (let tries = TRIES; open.size > 0 && tries > 0; tries--) {
      for (const written of open) {
        const host = this.#anyHost()
        if (host === undefined) continue
        this.#read({ host, definition, level: 'all' }, written.key, (found) => {
          if (found instanceof Error || !open.delete(written) || found.includes(written.value)) return
          this.problems.push(`${NAME} lacks ${written.value}, which was acknowledged`)
        })
      }
      simulator.runFor(TIMEOUT_MS + PAUSE_MS)
    }
    for (const { key } of open) this.problems.push(`after healing, ${key} of ${NAME} could not be read`)
  }

  /** Waits until all replicas agree on the name's definition, and have no records of earlier ones. */
  #awaitAgreement(): { readonly drops: number; readonly definition: KeyspaceDefinition | undefined } | undefined {
    let left: string[] = []
    for (let tries = TRIES; tries > 0; tries--) {
      this.#open(undefined, true)
      this.#parts.simulator.runFor(PAUSE_MS)
      const states = this.#parts.hosts.flatMap(({ config }) => (config.disk ? [stateOf(config.disk, NAME)] : []))
      const [first, ...others] = states
      const isSame = others.every(({ text }) => text === first?.text)
      left = this.#leftovers(first?.definition)
      if (first !== undefined && isSame && left.length === 0) return first
    }
    this.problems.push(...left, `after healing, the replicas do not agree on ${NAME}`)
    return undefined
  }

  /** Records of keyspaces that are not registered any more. */
  #leftovers(now: KeyspaceDefinition | undefined): string[] {
    const used = new Map(this.#opened.map(({ definition }) => [definitionFingerprint(definition), definition]))
    if (now !== undefined) used.delete(definitionFingerprint(now))
    return this.#parts.hosts.flatMap(({ config: { disk, name } }) => {
      return [...used].flatMap(([keyspace, { drops = 0 }]) => {
        const range = { keyspace, prefix: '', after: '', limit: 1 } as const
        const page = disk?.scan({ kind: 'scan', id: 0, round: 0, ...range })
        return page === undefined || page.entries.length === 0
          ? []
          : [`${name} has records of the dropped ${NAME} ${drops}`]
      })
    })
  }
}

/** `lww` keyspaces guarantee nothing for a writer whose clock is wrong by more than `driftMsMax`. */
function mayWrite({ config: { clock, options } }: SimHost, { conflicts }: KeyspaceDefinition): boolean {
  return conflicts !== 'lww' || clock.offsetMsMax <= options.driftMsMax
}

function valuesIn({ value }: RegisterResult): readonly string[] {
  return value === null || value === undefined ? [] : [new TextDecoder().decode(value)]
}

interface NameState {
  readonly text: string
  readonly drops: number
  readonly definition: KeyspaceDefinition | undefined
}

/** A replica's stored state for a name. Unconfirmed options are ignored. */
function stateOf(disk: SimDisk, name: string): NameState {
  const write = disk.own().find(({ key }) => key === name)
  const registered = write && registeredIn(write)
  const definition = registered?.confirmed === true ? registered.definition : undefined
  const { drops = 0 } = registered?.definition ?? (write && droppedIn(write)) ?? {}
  return { text: definition === undefined ? `dropped ${drops}` : definitionText(definition), drops, definition }
}
