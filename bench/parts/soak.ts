/**
 * An hour of calls while replicas are killed: whether memory, sockets or timers grow in the processes that live on.
 *
 * Two replicas are killed in turn and come back with their data. The third one and the client are never restarted, and
 * whatever grows there would end a process that runs for months. Keys are written, deleted and written again, so that
 * what a key leaves behind counts as well.
 */
import type { ApKeyspace } from '../../src/index.ts'
import { startCluster, type BenchCluster } from '../../src/tools/bench/harness/cluster.ts'
import type { BenchProgress } from '../../src/tools/bench/report/progress.ts'
import { heldResources, type Resources } from '../../src/tools/bench/harness/heap.ts'
import { GOAL_COLUMNS, goalRow, type Part, type Row } from '../../src/tools/bench/report/section.ts'
import { fill, getOf, IN_FLIGHT, keyAt, lwwOf, putOf, siblingsOf, VALUE } from '../harness/cells.ts'
import { paced, patiently, type Operation } from '../harness/load.ts'
import { slope } from '../harness/statistics.ts'
import { bytes } from '../harness/units.ts'

/** In each round one replica is killed, and comes back after a part of it. */
const ROUNDS = { quick: { count: 8, forMs: 5_000 }, full: { count: 120, forMs: 30_000 } } as const
const AWAY_SHARE = 0.2
const CALLS_PER_SECOND = 300
/** Keys that are read and written again, in a keyspace with siblings. */
const OVERWRITTEN = 1_000
const KILLED = ['a', 'b'] as const
const LIVES_ON = 'c'
/** Rounds that warm up: tables grow to their size, and code is compiled. */
const WARM_SHARE = 0.25
/** The allowed growth over the rounds that count. */
const FLAT = { bytes: 0.05, sockets: 1, timers: 2 } as const

interface Sample {
  readonly round: number
  readonly held: Resources
}

export const soak: Part = {
  name: 'soak',
  about: 'an hour of calls while replicas are killed: growth of memory, sockets and timers; with --quick a minute',
  run: async ({ quick }, progress) => {
    const { count, forMs } = ROUNDS[quick ? 'quick' : 'full']
    progress.part('soak', count)
    const cluster = await startCluster({ storage: 'durable' })
    try {
      const run = new Soak(cluster, await mixedCalls(cluster))
      for (let round = 0; round < count; round++) {
        progress.step(`round ${round + 1} of ${count}`)
        await run.round(round, forMs)
        if ((round + 1) % 10 === 0) run.tell(progress)
      }
      const notes = [
        `${count} rounds of ${forMs / 1000} s, ${CALLS_PER_SECOND} calls a second. ${run.outcomes()}`,
        `Growth: the line through the samples of all rounds but the first ${WARM_SHARE * 100} %, over these rounds.`,
      ]
      const title = 'Calls while replicas are killed'
      return [{ part: 'soak', title, columns: GOAL_COLUMNS, rows: run.rows(), notes }]
    } finally {
      await cluster.close()
    }
  },
}

class Soak {
  readonly #cluster: BenchCluster
  readonly #operation: Operation
  readonly #here: Sample[] = []
  readonly #there: Sample[] = []
  readonly #failed: Record<string, number> = {}
  #answered = 0

  constructor(cluster: BenchCluster, operation: Operation) {
    this.#cluster = cluster
    this.#operation = async (worker, turn) => {
      try {
        await operation(worker, turn)
        this.#answered++
      } catch (error) {
        const { code = String(error) } = error as { code?: string }
        this.#failed[code] = (this.#failed[code] ?? 0) + 1
      }
    }
  }

  async round(round: number, forMs: number): Promise<void> {
    const id = KILLED[round % KILLED.length] as string
    const calls = paced(this.#operation, { perSecond: CALLS_PER_SECOND, forMs })
    this.#cluster.signal(id, 'SIGKILL')
    await new Promise((resolve) => setTimeout(resolve, AWAY_SHARE * forMs))
    await this.#cluster.restart(id)
    await calls
    this.#here.push({ round, held: await heldResources() })
    this.#there.push({ round, held: (await this.#cluster.ask(LIVES_ON, { kind: 'resources' })) as Resources })
  }

  tell(progress: BenchProgress): void {
    const texts = [this.#here, this.#there].map((samples) => {
      const { bytes: held = NaN, sockets, timers } = samples.at(-1)?.held ?? {}
      return `${bytes(held)}, ${sockets} sockets, ${timers} timers`
    })
    progress.log(`client ${texts[0]}; replica ${texts[1]}. ${this.outcomes()}`)
  }

  outcomes(): string {
    const failed = Object.entries(this.#failed).map(([code, count]) => `, ${count} ${code}`)
    return `${this.#answered} calls answered${failed.join('')}.`
  }

  rows(): Row[] {
    return [...growthRows('the client', this.#here), ...growthRows(`a replica that lives on`, this.#there)]
  }
}

function growthRows(where: string, all: readonly Sample[]): Row[] {
  const samples = all.slice(Math.floor(WARM_SHARE * all.length))
  return (['bytes', 'sockets', 'timers'] as const).map((what) => {
    const perRound = slope(samples.map(({ round, held }) => ({ x: round, y: held[what] })))
    const grown = perRound * (samples.length - 1)
    const first = samples[0]?.held[what] ?? NaN
    const show = what === 'bytes' ? bytes : (value: number): string => value.toFixed(1)
    return goalRow({
      name: `${what === 'bytes' ? 'memory' : what} that ${where} adds`,
      measured: show(grown),
      against: show(first),
      goal: { ratio: what === 'bytes' ? grown / first : grown, relation: 'at most', bound: FLAT[what] },
      figures: { perRound, samples },
    })
  })
}

/** Puts, gets, deletes, and overwrites in a keyspace with siblings. */
async function mixedCalls(cluster: BenchCluster): Promise<Operation> {
  const client = await patiently(() => cluster.client())
  const keyspace: ApKeyspace<string> = lwwOf(client)
  await patiently(() => fill(keyspace))
  const [put, get] = [putOf(keyspace), getOf(keyspace)]
  const siblings = siblingsOf(client)
  // Each write replaces what was read, so that siblings of calls that failed do not stay and look like a leak.
  const overwrite = async (key: string): Promise<unknown> => {
    const { context } = await siblings.get(key)
    return siblings.put(key, VALUE, { context })
  }
  return (_, turn) => {
    const worker = turn % IN_FLIGHT
    if (turn % 10 < 4) return put(worker, turn)
    if (turn % 10 < 7) return overwrite(keyAt(turn % OVERWRITTEN))
    if (turn % 10 < 9) return get(worker, turn)
    const again = `again-${keyAt(Math.floor(turn / 20))}`
    return turn % 20 < 10 ? keyspace.put(again, VALUE) : keyspace.delete(again)
  }
}
