/** The latest writes of the explorer and their outcome in each keyspace, for the history on the page. */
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
  readonly version: Version | undefined
}

interface KeptWrite extends Pick<Made, 'period' | 'version'> {
  readonly key: string
  readonly view: Omit<WriteView, 'holders' | 'isOfNow' | 'loss'>
  readonly holders: Set<string>
  /** Set when a disk is destroyed that may have had its only copy. `unasked` are the replicas that have not answered since. */
  doubt?: { readonly loss: NonNullable<WriteView['loss']>; readonly unasked: Set<string> }
}

export class Writes {
  #kept: KeptWrite[] = []
  #count = 0

  /** Records a call if it was a write. */
  add(question: Question, { via, sides, period, version }: Made, both: BothAnswers): void {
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
    this.#kept = [...this.#kept.slice(1 - WRITES_MAX), { key, view, period, version, holders: new Set() }]
  }

  /** A replica has answered with its copy of a key in the AP keyspace. It holds each write that the copy includes, also a replaced one. */
  saw({ id, key }: Readonly<Record<'id' | 'key', string>>, { causality }: Copy): void {
    for (const { version, holders, doubt } of this.#on(key)) {
      doubt?.unasked.delete(id)
      if (causality !== undefined && version !== undefined && covers(causality.context, version.context))
        holders.add(id)
      else holders.delete(id)
    }
  }

  /** The disk of a replica is destroyed. A write is lost once all others have said that they lack it. */
  lose(id: string, others: readonly string[]): void {
    for (const write of this.#kept) {
      const afterWrite = this.#on(write.key).at(-1)?.view.number ?? 0
      if (write.version !== undefined && lossOf(write) === undefined)
        write.doubt = { loss: { id, afterWrite }, unasked: new Set(others) }
      write.holders.delete(id)
    }
  }

  /** The first write that includes a dot is the one that has made it. */
  vectorsOf(key: string, copy: Copy | undefined): readonly (string | undefined)[] {
    const versions = this.#on(key).flatMap(({ version }) => version ?? [])
    return (copy?.causality?.dots ?? []).map((dot) => versions.find(({ context }) => hasDot(context, dot))?.vector)
  }

  of(key: string, presentPeriod: number): readonly WriteView[] {
    return this.#on(key).map((write) => {
      const [{ view, holders, period }, loss] = [write, lossOf(write)]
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

function lossOf({ doubt, holders }: KeptWrite): WriteView['loss'] {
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
