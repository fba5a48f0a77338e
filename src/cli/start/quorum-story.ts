/**
 * The second story of the page: write to all replicas, write at W, read at R, and read at a level that repairs the old copies.
 *
 * Each step is one call of a real client. A healthy cluster has equal copies within a millisecond, so the story injects two faults.
 * The client reaches only the unluckiest quorum of its call, and the links between the replicas are cut, which holds anti-entropy back.
 */
import { setTimeout as pause } from 'node:timers/promises'
import type { Client } from '../../api/node/client.ts'
import { QuorateError } from '../../core/base/errors.ts'
import { findDisjoint } from '../../core/model/quorum/intersect.ts'
import { firstPositions, majorityOf } from '../../core/model/quorum/quorum.ts'
import { quorumExpression, quorumOf, quorumText } from '../../core/model/quorum/quorum-text.ts'
import { choose } from '../../core/model/quorum/tally.ts'
import type { QuorumOutcome, QuorumStep, QuorumStoryView } from '../../http/dashboard/cluster-view.ts'
import type { Supervisor } from './supervisor.ts'

export interface Clients {
  /** This client reaches all replicas, and inspects their copies. */
  readonly observer: Client
  /** Connects a client that the story may cut off. */
  readonly connect: () => Promise<Client>
}

interface QuorumStage extends Clients {
  readonly supervisor: Supervisor
  /** An AP map with a copy on each replica. */
  readonly map: string
  /** Sends the new state to the pages. */
  readonly changed: () => void
}

type Levels = Readonly<Record<'write' | 'read', QuorumStep['level']>>
type Plan = Pick<QuorumStoryView, 'isStrict' | 'steps'>

const POLL_MS = 100
/** The time limit for each wait of a step. A busy machine may take seconds to restart a replica. */
const WAIT_MS_MAX = 60_000
/** A story that is abandoned half-way must not leave the cluster without links. */
const HOLD_MS_MAX = 300_000

export class QuorumStory {
  readonly #stage: QuorumStage
  #chosen: Plan | undefined
  #outcomes: readonly QuorumOutcome[] = []
  /** Each run takes an unused key, so that its vectors count from 1. */
  #keyNumber = 1
  #run = new AbortController()
  #queue: Promise<unknown> = Promise.resolve()
  #hold: NodeJS.Timeout | undefined

  constructor(stage: QuorumStage) {
    this.#stage = stage
  }

  get view(): QuorumStoryView {
    const atMs = performance.timeOrigin + performance.now()
    return { ...this.#plan, atMs, key: this.#key, outcomes: this.#outcomes, isHolding: this.#hold !== undefined }
  }

  get #ids(): readonly string[] {
    return Object.keys(this.#stage.supervisor.status)
  }

  get #key(): string {
    return `fruit-${this.#keyNumber}`
  }

  /** A choice lasts until replicas are added or removed. */
  get #plan(): Plan {
    const ids = this.#ids
    if (this.#chosen?.steps[0]?.reaches.join() === ids.join()) return this.#chosen
    return (this.#chosen = planOf({ write: majorityOf(ids.length), read: 1 }, ids))
  }

  /** Starts over with other quorums. Throws `QUORATE_INVALID_OPTION`, and then changes nothing. */
  choose(levels: Levels): void {
    this.#chosen = planOf(levels, this.#ids)
    this.leave()
  }

  /** Interrupts the running step, forgets the played ones, and restores the links that the story has cut. */
  leave(): void {
    this.#run.abort()
    this.#run = new AbortController()
    this.#outcomes = []
    this.#release()
    this.#stage.changed()
  }

  /** Plays the steps up to this one that were not played yet. Resolves to false if another action interrupts it. */
  play(last: number): Promise<boolean> {
    const { signal } = this.#run
    const played = this.#queue.then(() => this.#playTo(last, signal))
    this.#queue = played.catch(() => {})
    return played
  }

  async #playTo(last: number, signal: AbortSignal): Promise<boolean> {
    const { steps } = this.#plan
    try {
      signal.throwIfAborted()
      for (const step of steps.slice(this.#outcomes.length, last)) {
        if (step === steps[0]) await this.#prepare(signal)
        else this.#holdBack()
        const outcome = await this.#call(step, signal)
        signal.throwIfAborted()
        this.#outcomes = [...this.#outcomes, outcome]
        if (step === steps.at(-1)) this.#release()
        this.#stage.changed()
      }
      return true
    } catch (error) {
      if (signal.aborted) return false
      this.leave()
      throw error
    }
  }

  /** Undoes the faults of free play, waits until all replicas serve, and finds an unused key. */
  async #prepare(signal: AbortSignal): Promise<void> {
    const { supervisor, observer, map } = this.#stage
    supervisor.links.heal()
    const isUsed = async (): Promise<boolean> =>
      (await observer.map(map).details(this.#key, { level: 'all' })).vector !== undefined
    await waitFor('serve', signal, async () => {
      for (const id of this.#ids) supervisor.process(id).revive()
      // A replica answers calls before it serves HTTP, from where the page reads its copies.
      if (Object.values(supervisor.status).some(({ state }) => state !== 'running')) return false
      try {
        while (await isUsed()) this.#keyNumber++
        return true
      } catch (error) {
        if (error instanceof QuorateError && error.retry === 'safe') return false
        throw error
      }
    })
  }

  async #call({ level, reaches, writes }: QuorumStep, signal: AbortSignal): Promise<QuorumOutcome> {
    const client = await this.#stage.connect()
    try {
      await waitFor('connect', signal, async () => client.members().every(({ state }) => state === 'reachable'))
      const map = client.map(this.#stage.map)
      // A read of another key opens the map while the client still reaches all replicas.
      await map.get('any')
      client.cutOff(this.#ids.filter((id) => !reaches.includes(id)))
      const { value, receipt } =
        writes === undefined
          ? await map.details(this.#key, { level })
          : { value: writes, receipt: await map.set(this.#key, writes, { level }) }
      const { replicas } = receipt
      const asked = this.#ids.filter((id) => replicas[id]?.state !== 'not asked')
      const repaired = this.#ids.filter((id) => replicas[id]?.repaired === true)
      return { value, asked, repaired, copies: await this.#copiesAfter(repaired, signal) }
    } finally {
      await client.close()
    }
  }

  /** A read sends its repairs in the background, so they can arrive after it has returned. */
  async #copiesAfter(repaired: readonly string[], signal: AbortSignal): Promise<QuorumOutcome['copies']> {
    const { observer, map } = this.#stage
    let copies: QuorumOutcome['copies'] = []
    await waitFor('show their copies', signal, async () => {
      copies = (await observer.inspectKey(map, this.#key)) ?? []
      return copies.every(({ replica, state }) =>
        repaired.includes(replica) ? state === 'current' : state !== 'unknown',
      )
    })
    return copies
  }

  #holdBack(): void {
    this.#stage.supervisor.links.partition(this.#ids.map((id) => [id]))
    clearTimeout(this.#hold)
    this.#hold = setTimeout(() => this.leave(), HOLD_MS_MAX).unref()
  }

  #release(): void {
    if (this.#hold === undefined) return
    clearTimeout(this.#hold)
    this.#hold = undefined
    this.#stage.supervisor.links.heal()
  }
}

/** Chooses minimal quorums for the calls. Reads prefer the replicas that the write has missed. */
function planOf(levels: Levels, ids: readonly string[]): Plan {
  const n = ids.length
  const layout = { replicas: ids, zones: ids.map(() => ''), zone: '' }
  const members = ids.map((id) => ({ id, zone: '' }))
  const [write, read] = [quorumText(levels.write, { n, members }), quorumText(levels.read, { n, members })]
  const stepAt = (text: string, preferred: readonly string[]): QuorumStep => {
    const order = [...new Set([...preferred, ...ids.toReversed()])].map((id) => ids.indexOf(id))
    const chosen = choose(quorumOf(text, layout), order) ?? 0
    return { level: /^\d+$/.test(text) ? Number(text) : text, reaches: ids.filter((_, at) => chosen & (1 << at)) }
  }
  const disjoint = findDisjoint({ reads: quorumExpression(read, layout), writes: quorumExpression(write, layout) })
  // The first replicas take the write, unless only other ones leave room for a read that misses it.
  const leading = choose(quorumOf(write, layout), [...ids.keys()]) ?? 0
  const written = stepAt(
    write,
    quorumOf(read, layout).met(firstPositions(n) & ~leading) ? ids : (disjoint?.write ?? ids),
  )
  const missed = ids.filter((id) => !written.reaches.includes(id))
  const enough = disjoint === undefined ? n : n - quorumOf(write, layout).required + 1
  const first = { level: n, reaches: ids, writes: 'pear' }
  const steps = [first, { ...written, writes: 'plum' }, stepAt(read, missed), stepAt(String(enough), missed)]
  return { isStrict: disjoint === undefined, steps }
}

async function waitFor(what: string, signal: AbortSignal, holds: () => Promise<boolean>): Promise<void> {
  const deadlineMs = performance.now() + WAIT_MS_MAX
  while (!(await holds())) {
    if (performance.now() > deadlineMs) {
      throw new QuorateError('QUORATE_TIMEOUT', `the replicas did not ${what} within ${WAIT_MS_MAX / 1_000} s`)
    }
    await pause(POLL_MS, undefined, { signal })
  }
  signal.throwIfAborted()
}
