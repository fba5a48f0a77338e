/**
 * The latest writes of the explorer and their outcome in each keyspace, for the history on the page.
 *
 * Calls and polls overlap with each other and with the loss of a disk, so each counts by the logical time at which it began.
 */
import type { Copy } from '../../api/node/local-copy.ts'
import { covers, hasDot, type CausalContext } from '../../core/model/records/causal-context.ts'
import type { WriteOutcome, WriteView } from '../../http/dashboard/cluster-view.ts'
import type { BothAnswers, Question, SideAnswer } from './explorer-calls.ts'

/** Enough for the page, which shows the last ones. */
const WRITES_MAX = 12

/** An acknowledged write of the AP keyspace together with all that it has seen, and the same as a version vector. */
export interface Version {
  readonly context: CausalContext
  readonly vector: string | undefined
}

interface Made extends Pick<WriteView, 'via' | 'sides'> {
  /** As `Links.period`, when the call began. */
  readonly period: number
  /** As `Writes.now`, when the call began. */
  readonly beganAt: number
  readonly version: Version | undefined
}

interface Poll {
  readonly id: string
  readonly key: string
  /** As `Writes.now`, when the replica was asked. */
  readonly askedAt: number
}

interface Loss {
  readonly id: string
  readonly others: readonly string[]
  readonly at: number
}

interface KeptWrite extends Pick<Made, 'period' | 'beganAt' | 'version'> {
  readonly key: string
  readonly endedAt: number
  readonly view: Omit<WriteView, 'holders' | 'isOfNow' | 'loss'>
  readonly holders: Set<string>
  /** Set when a disk is destroyed that may have had its only copy. `unasked` are the replicas that have not answered since. */
  doubt?: { readonly loss: Loss; readonly unasked: Set<string> }
}

export class Writes {
  #kept: KeptWrite[] = []
  #count = 0
  #now = 0
  #lastLoss: Loss | undefined

  /** Rises with each write that ends, and with each loss. */
  get now(): number {
    return this.#now
  }

  isLossSince(time: number): boolean {
    return time < (this.#lastLoss?.at ?? 0)
  }

  /** Records a call if it was a write. */
  add(question: Question, { via, sides, ...made }: Made, both: BothAnswers): void {
    const { kind, key } = question
    if (kind === 'read') return
    const value = kind === 'merge' ? both.ap.merged : question.value
    const view = {
      number: ++this.#count,
      at: new Date().toISOString(),
      kind,
      via,
      sides,
      ...(value !== undefined && { value }),
      ap: outcomeOf(via, both.ap),
      ...(kind !== 'merge' && { cp: outcomeOf(via, both.cp) }),
    }
    const write: KeptWrite = { ...made, key, view, endedAt: ++this.#now, holders: new Set() }
    this.#kept = [...this.#kept.slice(1 - WRITES_MAX), write]
    if (this.#lastLoss !== undefined && this.isLossSince(made.beganAt)) putInDoubt(write, this.#lastLoss)
  }

  /** A replica has answered with its copy of a key in the AP keyspace. It holds each write that the copy includes, also a replaced one. */
  saw({ id, key, askedAt }: Poll, { causality }: Copy): void {
    if (this.isLossSince(askedAt)) return
    for (const { version, endedAt, holders, doubt } of this.#on(key)) {
      if (askedAt >= endedAt) doubt?.unasked.delete(id)
      if (causality !== undefined && version !== undefined && covers(causality.context, version.context))
        holders.add(id)
      else holders.delete(id)
    }
  }

  /** The process of a replica has ended, and its disk is destroyed. A write is lost once all others have said that they lack it. */
  lose(id: string, others: readonly string[]): void {
    this.#lastLoss = { id, others, at: ++this.#now }
    for (const write of this.#kept) putInDoubt(write, this.#lastLoss)
  }

  /** The first write that includes a dot is the one that has made it. */
  vectorsOf(key: string, copy: Copy | undefined): readonly (string | undefined)[] {
    const versions = this.#on(key).flatMap(({ version }) => version ?? [])
    return (copy?.causality?.dots ?? []).map((dot) => versions.find(({ context }) => hasDot(context, dot))?.vector)
  }

  of(key: string, presentPeriod: number): readonly WriteView[] {
    const writes = this.#on(key)
    const shown = ({ id, at }: Loss): NonNullable<WriteView['loss']> => {
      return { id, afterWrite: writes.findLast(({ beganAt }) => beganAt < at)?.view.number ?? 0 }
    }
    return writes.map((write) => {
      const [{ view, holders, period }, lost] = [write, lossOf(write)]
      const loss = lost && shown(lost)
      return { ...view, holders: [...holders].toSorted(), isOfNow: period === presentPeriod, ...(loss && { loss }) }
    })
  }

  clear(): void {
    this.#kept = []
  }

  #on(key: string): readonly KeptWrite[] {
    return this.#kept.filter((write) => write.key === key)
  }
}

function putInDoubt(write: KeptWrite, loss: Loss): void {
  if (write.version !== undefined && lossOf(write) === undefined) write.doubt = { loss, unasked: new Set(loss.others) }
  write.holders.delete(loss.id)
}

function lossOf({ doubt, holders }: KeptWrite): Loss | undefined {
  return doubt?.unasked.size === 0 && holders.size === 0 ? doubt.loss : undefined
}

/** The parts of a receipt, or of an error, that say which replicas took part. */
interface ResponseBody {
  readonly outcome?: string
  readonly required?: number
  readonly received?: number
  readonly replicas?: Readonly<Record<string, string>>
  readonly receipt?: {
    readonly reached: number
    readonly replicas: Readonly<Record<string, { readonly state: string }>>
  }
}

function outcomeOf(via: string, { ok, status, answer }: SideAnswer): WriteOutcome {
  const { receipt, outcome, required = 0, received = 0, replicas = {} } = answer as ResponseBody
  const said = Object.entries(receipt?.replicas ?? {}).map(([id, { state }]) => [id, state] as const)
  const states = receipt === undefined ? Object.entries(replicas) : said
  const isSent = (state: string): boolean => state !== 'not asked' && state !== 'unreachable'
  return {
    ok,
    isAnswered: status !== 0,
    ...(!ok && outcome !== undefined && { outcome }),
    reached: receipt?.reached ?? received,
    required,
    sentTo: states.flatMap(([id, state]) => (id !== via && isSent(state) ? [id] : [])),
  }
}
