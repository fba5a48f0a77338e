/**
 * Finds the handles of the program whose options do not fit their keyspace, so that a process can say so before it takes
 * traffic. Handles that requests from outside have asked for are not among them.
 *
 * A replica knows the definitions of all keyspaces. A process without one looks a name up when it gets the handle, and
 * again for as long as that does not fit. A program that has received a mismatch once may have dealt with it, and so that handle
 * stops no start unless it is called again. An open handle goes on when its keyspace is altered, and is reported if it could
 * not be opened again.
 */
import { QuorateError } from '../../core/base/errors.ts'
import { RecentMap } from '../../core/base/recent-map.ts'
import type { Coordinator } from '../../core/coordinator/coordinator.ts'
import type { Membership } from '../../core/model/membership/membership.ts'
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import type { NamedOptions } from '../../core/model/options/named-options.ts'
import { stepOf } from '../../core/model/options/revision.ts'
import { findMismatch } from '../../core/registry/mismatch.ts'
import { inBackground } from '../../runtime/async-context.ts'
import { queueMicrotask } from '../../runtime/system/timers.ts'
import { onEachCall } from '../calls/call-errors.ts'
import { hasLevel, OWN_QUORUMS } from '../calls/handle-levels.ts'
import type { Levels } from '../../core/model/quorum/level.ts'
import type { Misfit } from '../status/store-monitor.ts'
import { within, type CallOptions, type DefaultTimeouts } from '../calls/call-options.ts'

interface Named {
  readonly name: string
  readonly named: NamedOptions
  readonly levels?: Levels
}

export interface HeldHandlesHost<Request> {
  readonly membership: Membership
  readonly coordinator: Pick<Coordinator, 'peers'>
  readonly limits: { readonly inFlightMax: number }
  readonly notices: { warn(text: string): void }
  /** Equal for requests that assert the same. */
  assertedBy(request: Request): string
  isOpen(request: Request): boolean
  isOpening(request: Request): boolean
  open(request: Request, found?: KeyspaceDefinition): Promise<unknown>
  timeoutsOf(request: Request): DefaultTimeouts
  warnOnce(name: string, warning: string): void
  mayClaim(request: Request, unclaimed: KeyspaceDefinition): Promise<boolean>
  registered(name: string): Promise<KeyspaceDefinition | undefined>
}

interface Held<Request> {
  readonly request: Request
  readonly namesOptions: boolean
  /**
   * `unchecked`: the cluster has yet to say whether it fits. `claims`: its first call will create the keyspace, or give its
   * options to an unclaimed one (keyspaces/first-owner.ts). `told`: the program has received the mismatch. `refused`: it has
   * received it again. `abandoned`: after either, it has asked for the keyspace with other options.
   */
  state: 'unchecked' | 'checked' | 'claims' | 'told' | 'refused' | 'abandoned'
  refusedCalls: number
  /** Why it does not fit, by the last answer of the cluster. */
  mismatch: string | undefined
  /** True from before the process was first ready, until it has been ready with this handle checked. */
  isOfStart: boolean
}

/** The application chooses names and options, so only so many are remembered. */
const NAMES_MAX = 1_024
const HANDLES_OF_NAME_MAX = 16
/** Look-ups count as calls in flight. So at most so many run at a time, and at most this share of `inFlightMax`. */
const LOOK_UPS_MAX = 16
const LOOK_UPS_SHARE = 1 / 16
const FAULTS_OF_OPTIONS: ReadonlySet<string> = new Set([
  'QUORATE_KEYSPACE_MISMATCH',
  'QUORATE_INVALID_OPTION',
  'QUORATE_QUORUMS_DISJOINT',
])

export class HeldHandles<Request extends Named> {
  readonly #host: HeldHandlesHost<Request>
  readonly #byName = new RecentMap<string, Map<string, Held<Request>>>(NAMES_MAX)
  /** The handles that wait for a look-up or have one under way, and those of them that wait. */
  readonly #asking = new Set<Held<Request>>()
  readonly #waiting = new Set<Held<Request>>()
  #isStarting = true

  constructor(host: HeldHandlesHost<Request>) {
    this.#host = host
  }

  hold(request: Request, { namesOptions }: { readonly namesOptions: boolean }): void {
    const handles = this.#byName.get(request.name) ?? new Map<string, Held<Request>>()
    const asserted = this.#host.assertedBy(request)
    if (handles.has(asserted) || handles.size >= HANDLES_OF_NAME_MAX) return
    for (const other of handles.values())
      if (other.state === 'told' || other.state === 'refused') other.state = 'abandoned'
    const mayMisfit = namesOptions || hasLevel(request.levels ?? OWN_QUORUMS)
    const state = mayMisfit && this.#host.coordinator.peers.local < 0 ? 'unchecked' : 'checked'
    const held: Held<Request> = {
      request,
      namesOptions,
      state,
      refusedCalls: 0,
      mismatch: undefined,
      isOfStart: this.#isStarting,
    }
    this.#byName.set(request.name, handles.set(asserted, held))
    if (state === 'checked') return
    // A call that follows at once finds out the same.
    queueMicrotask(() => void (this.#host.isOpening(request) || this.#ask(held)))
  }

  /** Creates a keyspace with the options that the program has named, if it has a handle that names some. */
  async create(name: string, { timeoutMs = 0, signal }: CallOptions): Promise<void> {
    const held = [...(this.#byName.get(name)?.values() ?? [])].find(({ namesOptions }) => namesOptions)
    if (held === undefined) return
    const timeouts = this.#host.timeoutsOf(held.request)
    const isLonger = timeoutMs > Math.max(timeouts.handleMs, timeouts.storeMs)
    try {
      await within(this.#host.open(held.request), { timeoutMs: isLonger ? timeoutMs : undefined, signal }, timeouts)
    } catch (error) {
      // The program's own calls report what is wrong with its options.
      if (!(error instanceof QuorateError) || !FAULTS_OF_OPTIONS.has(error.code)) throw error
    }
  }

  /** The process has reported that it is ready. */
  ready(): void {
    this.#isStarting = false
    for (const handles of this.#byName.values())
      for (const held of handles.values())
        held.isOfStart &&= held.state === 'unchecked' && !this.#host.isOpen(held.request)
  }

  /** Whether the process has yet to be ready with its handles of this keyspace checked. */
  isStarting(name: string): boolean {
    return [...(this.#byName.get(name)?.values() ?? [])].some(({ isOfStart }) => isOfStart)
  }

  /** The keyspace could not be opened for this request. */
  failed(request: Request, error: unknown): void {
    const held = this.#byName.get(request.name)?.get(this.#host.assertedBy(request))
    if (held === undefined || !(error instanceof QuorateError) || error.code !== 'QUORATE_KEYSPACE_MISMATCH') return
    if (held.state !== 'refused') held.state = 'told'
    onEachCall(error, () => {
      if (++held.refusedCalls > 1 && held.state === 'told') held.state = 'refused'
    })
    this.#note(held, error.message)
  }

  /** @param known the definitions that this process has */
  misfits(known: readonly KeyspaceDefinition[]): Misfit[] {
    const definitions = new Map(known.map((definition) => [definition.name, definition]))
    return [...this.#byName.values()].flatMap((handles) => {
      const all = [...handles.values()]
      const unopened = all.filter(({ request }) => !this.#host.isOpen(request))
      return all.flatMap((held) => {
        const definition = definitions.get(held.request.name)
        const isOpen = !unopened.includes(held)
        if (!isOpen && held.state === 'abandoned') return []
        const message = isOpen ? this.#outdated(held, definition) : this.#check(held, definition)
        const stopsStart = held.isOfStart && held.state !== 'told' && unopened.length === all.length
        return message === undefined ? [] : [{ message, stopsStart }]
      })
    })
  }

  /** Logs a warning for each open handle that no longer fits this definition, and returns them. `undefined` if the program has no handle of it. */
  altered(definition: KeyspaceDefinition): string[] | undefined {
    const handles = this.#byName.get(definition.name)
    const opened = handles && [...handles.values()].filter(({ request }) => this.#host.isOpen(request))
    return opened?.flatMap((held) => this.#outdated(held, definition) ?? [])
  }

  #outdated(held: Held<Request>, definition: KeyspaceDefinition | undefined): string | undefined {
    const isAltered = definition?.revised !== undefined && stepOf(definition.revised) === 0
    const mismatch = isAltered ? this.#mismatchOf(held, definition) : undefined
    if (mismatch === undefined) return undefined
    const warning = `a handle of this program works only until the process restarts, and then keeps it from becoming ready: ${mismatch}`
    this.#host.warnOnce(held.request.name, warning)
    return warning
  }

  #check(held: Held<Request>, definition: KeyspaceDefinition | undefined): string | undefined {
    if (definition === undefined) {
      if (held.state === 'unchecked' || held.mismatch !== undefined) this.#ask(held)
      return held.mismatch
    }
    const mismatch = this.#mismatchOf(held, definition)
    if (mismatch === undefined) this.#note(held, undefined)
    else if (held.state === 'claims') return undefined
    // The definition may be unclaimed, or one that no majority has registered.
    else this.#ask(held)
    return mismatch
  }

  #mismatchOf({ request }: Held<Request>, definition: KeyspaceDefinition | undefined): string | undefined {
    return definition && findMismatch(request.named, definition, this.#host.membership.layout)?.message
  }

  #ask(held: Held<Request>): void {
    if (this.#asking.has(held)) return
    this.#asking.add(held)
    this.#waiting.add(held)
    const runningMax = Math.min(LOOK_UPS_MAX, LOOK_UPS_SHARE * this.#host.limits.inFlightMax)
    if (this.#asking.size - this.#waiting.size < runningMax) void inBackground(() => this.#askInTurn())
  }

  async #askInTurn(): Promise<void> {
    for (const held of this.#waiting) {
      this.#waiting.delete(held)
      const { request } = held
      const isHeld = this.#byName.get(request.name)?.get(this.#host.assertedBy(request)) === held
      try {
        if (isHeld) await this.#lookUp(held)
      } catch (error) {
        // Without an answer, the last one stands.
        if (!(error instanceof QuorateError)) throw error
      } finally {
        this.#asking.delete(held)
      }
    }
  }

  async #lookUp(held: Held<Request>): Promise<void> {
    const { request } = held
    const definition = await this.#host.registered(request.name)
    const mismatch = this.#mismatchOf(held, definition)
    // A process without a replica judges the levels only of keyspaces that it has opened.
    if (definition !== undefined && mismatch === undefined && hasLevel(request.levels ?? OWN_QUORUMS))
      await this.#host.open(request, definition)
    const claims =
      definition === undefined ||
      (mismatch !== undefined && definition.isUnclaimed === true && (await this.#host.mayClaim(request, definition)))
    if (claims) held.state = 'claims'
    this.#note(held, claims ? undefined : mismatch)
  }

  #note(held: Held<Request>, mismatch: string | undefined): void {
    if (mismatch !== undefined && mismatch !== held.mismatch)
      this.#host.notices.warn(`every call through a handle of this program is refused: ${mismatch}`)
    held.mismatch = mismatch
    if (held.state === 'unchecked') held.state = 'checked'
  }
}
