/** The latest writes of the explorer and their outcome in each keyspace, for the history on the page. */
import type { WriteOutcome, WriteView } from '../../http/dashboard/cluster-view.ts'
import type { BothAnswers, Question, SideAnswer } from './explorer-calls.ts'

/** Enough for the page, which shows the last ones. */
const WRITES_MAX = 12

interface KeptWrite {
  readonly key: string
  view: WriteView
  /** The only replica that has the write in the AP keyspace, until another one is seen with it. */
  onlyOn: string | undefined
}

export class Writes {
  #kept: KeptWrite[] = []
  #count = 0

  /** Records a call if it was a write. `sides` are those of the partition when it began. */
  add(
    question: Question,
    about: { readonly via: string; readonly sides: WriteView['sides'] },
    both: BothAnswers,
  ): void {
    const { kind, key } = question
    if (kind === 'read') return
    const value = kind === 'merge' ? both.ap.merged : question.value
    const view: WriteView = {
      number: ++this.#count,
      at: new Date().toISOString(),
      kind,
      ...about,
      ...(value !== undefined && { value }),
      ap: outcomeOf(about.via, both.ap),
      ...(kind !== 'merge' && { cp: outcomeOf(about.via, both.cp) }),
    }
    this.#kept = [...this.#kept.slice(1 - WRITES_MAX), { key, view, onlyOn: onlyHolderOf(view, both.ap) }]
  }

  /** The keys with writes that may be on this replica alone. */
  keysOnlyOn(id: string): readonly string[] {
    return [...new Set(this.#kept.filter(({ onlyOn }) => onlyOn === id).map(({ key }) => key))]
  }

  /** A replica holds these values of a key in the AP keyspace. */
  saw({ id, key }: Readonly<Record<'id' | 'key', string>>, values: readonly unknown[]): void {
    for (const write of this.#kept) {
      if (write.key !== key || write.onlyOn === id || !values.includes(write.view.value)) continue
      const { loss: _, ...view } = write.view
      Object.assign(write, { view, onlyOn: undefined })
    }
  }

  /** The disk of a replica is destroyed, with the writes that only it had. */
  lose(id: string): void {
    for (const write of this.#kept) {
      if (write.onlyOn !== id || write.view.loss !== undefined) continue
      write.view = { ...write.view, loss: { id, afterWrite: (this.of(write.key).at(-1) as WriteView).number } }
    }
  }

  of(key: string): readonly WriteView[] {
    return this.#kept.flatMap((each) => (each.key === key ? [each.view] : []))
  }

  clear(): void {
    this.#kept = []
  }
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

/** A write at the level `one` also goes to the other replicas on its side of a cut, although it does not wait for them. */
function onlyHolderOf({ via, sides, ap }: WriteView, { answer }: SideAnswer): string | undefined {
  if (!ap.ok || ap.reached > 1) return undefined
  const side = sides.find((ids) => ids.includes(via)) ?? []
  const replicas = Object.keys((answer as ResponseBody).receipt?.replicas ?? {})
  const holders = replicas.filter((id) => id === via || (ap.sentTo.includes(id) && side.includes(id)))
  return holders.length === 1 ? holders[0] : undefined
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
