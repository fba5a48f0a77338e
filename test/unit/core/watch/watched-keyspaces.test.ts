/** The replica's half of watching: who is told which keys, when, and what happens when the log forgets. */
import { describe, expect, test, vi } from 'vitest'
import type { Watched, WatchRequest } from '../../../../src/core/protocol/message.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import { ChangeLog } from '../../../../src/core/base/change-log.ts'
import { WatchedKeyspaces } from '../../../../src/core/watch/watched-keyspaces.ts'

const FLAGS = 1
const RUN = 7
const CLIENT = 1_024
const ALL = { keyspace: FLAGS, bytes: new Uint8Array(), isKey: false }

/** A replica's watched keyspaces, and a watcher that asks again after each answer. */
class Bench {
  readonly watched: WatchedKeyspaces
  readonly log: ChangeLog
  readonly versions = new Map<string, number>()
  nowMs = 1_000
  /** How many versions can be read before the turn's share of the disk is used. */
  readsLeft = Infinity

  constructor(entriesMax = 64) {
    const versionOf = (_: number, key: string): number => {
      this.readsLeft--
      return this.versions.get(key) ?? 0
    }
    const mustWait = (): boolean => this.readsLeft <= 0
    this.log = new ChangeLog(entriesMax)
    this.watched = new WatchedKeyspaces({ run: RUN, log: this.log, versionOf, mustWait, isOwn: () => false })
  }

  change(...keys: readonly string[]): void {
    for (const key of keys) {
      this.versions.set(key, (this.versions.get(key) ?? 0) + 1)
      if (this.watched.has(FLAGS)) this.watched.keyChanged(this.log.note(FLAGS, key))
    }
  }

  ask(request: Partial<WatchRequest> = {}, from = CLIENT): Watched | undefined {
    const step = new Step()
    const named = { kind: 'watch', id: 1, round: 0, keyspace: FLAGS, prefix: '', isKey: false } as const
    this.watched.asked({ ...named, run: RUN, since: 0, waits: true, ...request }, from, this.#now, step)
    return step.messages[0] as Watched | undefined
  }

  /** What leaves when the replica is ticked. */
  tick(): readonly Watched[] {
    const step = new Step()
    this.watched.tick(this.#now, step)
    return step.messages as Watched[]
  }

  get #now(): { monoMs: number; wallMs: number } {
    return { monoMs: this.nowMs, wallMs: 0 }
  }
}

const keysOf = ({ changes }: Watched): readonly string[] => changes.map(({ key }) => key)

describe('the log of changes', () => {
  test('a full log: keeps the last change of each key, and forgets the oldest keys', () => {
    const log = new ChangeLog(8)
    for (const key of ['a', 'b', 'x', 'x', 'x', 'x', 'x', 'x']) log.note(FLAGS, key)
    log.note(FLAGS, 'y')
    const left: (readonly [string, number])[] = []
    log.each(0, ALL, (key, position) => left.push([key, position]) > 0)
    expect([left, log.floor]).toEqual([
      [
        ['a', 1],
        ['b', 2],
        ['x', 8],
        ['y', 9],
      ],
      0,
    ])
    for (const key of ['c', 'd', 'e', 'f', 'g', 'h']) log.note(FLAGS, key)
    expect(log.floor).toBeGreaterThan(0)
  })
})

test('long keys: the log forgets the oldest before they take more than 128 bytes an entry', () => {
  const log = new ChangeLog(64)
  for (let i = 0; i < 200; i++) log.note(FLAGS, `${i} `.padEnd(500, 'x'))
  const left: number[] = []
  log.each(0, ALL, (key) => left.push(Number.parseInt(key, 10)) > 0)
  expect(left.at(-1)).toBe(199)
  expect(left.length).toBeLessThanOrEqual((64 * 128) / 500)
  expect(log.floor).toBe(200 - left.length)
})

describe.for([true, false])('1,000 watchers with isKey %s', (isKey) => {
  function watchedBench(): { bench: Bench; askAll: () => void } {
    const bench = new Bench(1_024)
    const askAll = (): void => {
      for (let id = 0; id < 1_000; id++) bench.ask({ id, prefix: `${id}/`, isKey })
    }
    askAll()
    return { bench, askAll }
  }

  test('a change for one of them: the log is read twice at most', () => {
    const { bench } = watchedBench()
    const reads = vi.spyOn(bench.log, 'each')
    bench.change('7/', 'other')
    expect(bench.tick().map((answer) => [answer.id, keysOf(answer)])).toEqual([[7, ['7/']]])
    expect(reads.mock.calls.length).toBeLessThanOrEqual(2)
  })

  test('repeated requests: do not have the log read again, and are still answered', () => {
    const { bench, askAll } = watchedBench()
    bench.change('other')
    bench.tick()
    const reads = vi.spyOn(bench.log, 'each')
    bench.change('7/')
    askAll()
    bench.nowMs += 100
    expect(bench.tick().map(({ id }) => id)).toEqual([7])
    expect(reads.mock.calls.length).toBeLessThanOrEqual(2)
  })
})

describe('a replica that is watched', () => {
  test('a first request: begins the log, and gives the position from which changes are known', () => {
    const bench = new Bench()
    bench.change('before')
    expect(bench.watched.isActive).toBe(false)
    expect(bench.ask({ run: 0 })).toMatchObject({ isGap: true, run: RUN, position: 0, changes: [] })
    bench.change('after')
    expect(bench.ask()).toBeUndefined()
    expect(bench.tick()).toMatchObject([
      { isGap: false, since: 0, position: 1, changes: [{ key: 'after', version: 1 }] },
    ])
  })

  test('changes: the first is told at once, the next ones together after the pace', () => {
    const bench = new Bench()
    bench.ask({ run: 0 })
    bench.ask()
    bench.change('a')
    expect(bench.watched.wakeAtMs).toBeLessThanOrEqual(bench.nowMs)
    expect(bench.tick().map(keysOf)).toEqual([['a']])
    bench.ask({ since: 1 })
    bench.change('b', 'c', 'b')
    expect(bench.tick()).toEqual([])
    bench.nowMs = bench.watched.wakeAtMs
    expect(bench.tick()).toMatchObject([
      {
        changes: [
          { key: 'c', version: 1 },
          { key: 'b', version: 2 },
        ],
      },
    ])
  })

  test('watchers of keys and prefixes: are told of theirs alone', () => {
    const bench = new Bench()
    bench.ask({ run: 0 })
    bench.ask({ id: 1, prefix: 'a', isKey: true })
    bench.ask({ id: 2, prefix: 'a' })
    bench.ask({ id: 3, prefix: 'b' })
    bench.ask({ id: 4, keyspace: 2, run: 0 })
    bench.ask({ id: 4, keyspace: 2 })
    bench.change('ab')
    expect(bench.tick().map(({ id }) => id)).toEqual([2])
    bench.nowMs += 100
    bench.change('a')
    expect(bench.tick().map((answer) => [answer.id, keysOf(answer)])).toEqual([
      [1, ['a']],
      [2, ['a']],
    ])
  })

  test('one request: gets four answers that continue each other, and later changes wait for the next', () => {
    const bench = new Bench()
    bench.ask({ run: 0 })
    bench.ask()
    const answers = ['a', 'b', 'c', 'd', 'e', 'f'].flatMap((key) => {
      bench.change(key)
      const told = bench.tick()
      bench.nowMs += 100
      return told.map((answer) => `${keysOf(answer).join()} since ${answer.since}, ${answer.round} left`)
    })
    expect(answers).toEqual(['a since 0, 3 left', 'b since 1, 2 left', 'c since 2, 1 left', 'd since 3, 0 left'])
    bench.ask({ since: 4 })
    expect(bench.tick().map(keysOf)).toEqual([['e', 'f']])
  })

  test('an answer that was lost: comes again when the request is repeated', () => {
    const bench = new Bench()
    bench.ask({ run: 0 })
    bench.ask()
    bench.change('a')
    bench.tick()
    bench.nowMs += 100
    bench.ask()
    expect(bench.tick().map(keysOf)).toEqual([['a']])
  })

  test.for([
    [1, 10],
    [2, 20],
    [7, 30],
  ] as const)('a round with %i keys: is followed by a pause of %i ms', ([length, pauseMs]) => {
    const bench = new Bench()
    bench.ask({ run: 0 })
    for (const id of [1, 2]) bench.ask({ id })
    bench.change(...Array.from({ length }, (_, at) => `k${at}`))
    bench.tick()
    bench.change('next')
    expect(bench.watched.wakeAtMs - bench.nowMs).toBe(pauseMs)
  })

  test('a key that changed before its watcher asked again: is told, beside watchers that were there', () => {
    const bench = new Bench()
    bench.ask({ run: 0 })
    bench.ask({ id: 1, prefix: 'a', isKey: true })
    bench.change('b')
    bench.ask({ id: 2, prefix: 'b', isKey: true })
    bench.change('a', 'c')
    expect(bench.tick().map((answer) => [answer.id, keysOf(answer), answer.position])).toEqual([
      [1, ['a'], 3],
      [2, ['b'], 3],
    ])
  })

  test('a position of another run, of the future, or before what the log knows: is a gap', () => {
    const bench = new Bench(8)
    bench.ask({ run: 0 })
    bench.change('a')
    expect(bench.ask({ run: RUN + 1 })).toMatchObject({ isGap: true, position: 1 })
    expect(bench.ask({ since: 5 })).toMatchObject({ isGap: true, position: 1 })
    for (let i = 0; i < 20; i++) bench.change(`k${i}`)
    expect(bench.ask({ since: 1 })).toMatchObject({ isGap: true, position: 21 })
    expect(bench.ask({ since: 20, waits: false })).toMatchObject({ isGap: false, changes: [{ key: 'k19' }] })
  })

  test('a watcher of a quiet key: gets new positions before the log forgets its old one', () => {
    const bench = new Bench(64)
    bench.ask({ run: 0 })
    bench.ask({ prefix: 'quiet', isKey: true })
    const told: Watched[] = []
    for (let i = 0; i < 500; i++) {
      bench.change(`k${i}`)
      bench.nowMs += 100
      for (const answer of bench.tick()) {
        told.push(answer)
        expect(bench.ask({ prefix: 'quiet', isKey: true, since: answer.position })).toBeUndefined()
      }
    }
    expect(told.length).toBeGreaterThan(5)
    expect(told.every(({ isGap, changes }) => !isGap && changes.length === 0)).toBe(true)
  })

  test('a watcher of a quiet key that does not ask again: gets one position, after more than an eighth of the log', () => {
    const bench = new Bench(64)
    bench.ask({ run: 0 })
    bench.ask({ prefix: 'quiet', isKey: true })
    const told = Array.from({ length: 40 }, (_, i) => {
      bench.change(`k${i}`)
      bench.nowMs += 100
      return bench.tick()
    })
    expect(told.flat()).toMatchObject([{ position: 9, changes: [] }])
  })

  test('a connection that closed: is told nothing; an hour without requests ends the log', () => {
    const bench = new Bench()
    bench.ask({ run: 0 })
    bench.ask()
    bench.watched.forget(CLIENT)
    bench.change('a')
    expect(bench.tick()).toEqual([])
    bench.nowMs += 3_500_000
    bench.tick()
    expect(bench.watched.isActive).toBe(true)
    bench.nowMs += 200_000
    bench.tick()
    expect(bench.watched.isActive).toBe(false)
    expect(bench.ask({ since: 0 })).toMatchObject({ isGap: true, position: 1 })
  })
})

/** A request for five changed keys, of which two could be read so far. */
function gathering(waits: boolean): Bench {
  const bench = new Bench(8)
  bench.ask({ run: 0 })
  bench.change('a', 'b', 'c', 'd', 'e')
  bench.readsLeft = 2
  expect(bench.ask({ waits })).toBeUndefined()
  expect(waits ? bench.tick() : []).toEqual([])
  expect(bench.readsLeft).toBe(0)
  return bench
}

describe.for([true, false])('versions that wait for the disk, in a request with waits: %s', (waits) => {
  test('a key that changes meanwhile: is in the one answer once, with its later version', () => {
    const bench = gathering(waits)
    bench.change('a')
    bench.readsLeft = Infinity
    const changes = [{ key: 'a', version: 2 }, ...['b', 'c', 'd', 'e'].map((key) => ({ key, version: 1 }))]
    expect(bench.tick()).toEqual([
      { kind: 'watched', id: 1, round: 0, run: RUN, since: 0, position: 6, isGap: false, changes },
    ])
    expect(bench.tick()).toEqual([])
  })

  test('a disk that stays busy, and a repeated request: each tick reads one more key', () => {
    const bench = gathering(waits)
    expect([bench.tick(), bench.ask({ waits }), bench.tick()]).toEqual([[], undefined, []])
    expect([bench.tick().map(keysOf), bench.readsLeft]).toEqual([[['a', 'b', 'c', 'd', 'e']], -3])
  })

  test('a log that forgets the next keys meanwhile: gives a gap', () => {
    const bench = gathering(waits)
    bench.change(...Array.from({ length: 20 }, (_, n) => `later${n}`))
    expect(bench.tick()).toMatchObject([{ isGap: true, changes: [], position: 25 }])
  })

  test('a connection that closes: gets no answer', () => {
    const bench = gathering(waits)
    bench.watched.forget(CLIENT)
    bench.readsLeft = Infinity
    expect(bench.tick()).toEqual([])
  })
})
