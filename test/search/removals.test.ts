/** The judge of removals reports a replica that gives something up too early, and is silent about the same run without that fault. */
import { afterEach, expect, test, vi } from 'vitest'
import { OfferSender } from '../../src/core/offers/offer-sender.ts'
import { CollectionRound } from '../../src/core/tombstones/collection-round.ts'
import { ExpiryProofs } from '../../src/core/tombstones/expiry-proofs.ts'
import { GracePeriod } from '../../src/core/tombstones/grace-period.ts'
import { SteadyClock } from '../../src/core/tombstones/steady-clock.ts'
import { withWorlds } from '../../src/tools/virtual/world.ts'
import { times } from './dice.ts'
import type { Call, Overlapping, Step } from './plan.ts'
import { examine, type Verdict } from './search.ts'

afterEach(() => void vi.restoreAllMocks())

const KEYS = times(8, (at) => `p000${at}`)
const call = (kind: Call['kind'], atMs: number): Step => ({ kind, by: 0, map: 'p', keys: KEYS, atMs })
const cache = (forMs: number): Step => ({ kind: 'cache', first: 0, forMs, atMs: 0 })

function run(setting: Partial<Overlapping['setting']>, steps: readonly Step[]): Promise<Verdict> {
  const plan = {
    style: 'overlapping',
    seed: 1,
    setting: { storage: 'volume', pods: 1, hasIds: true, ...setting },
    maps: { p: { mode: 'ap', sloppy: true } },
    steps,
  } as const
  return withWorlds((runWorld) => examine(plan, runWorld, 0))
}

const answered = Reflect.get(CollectionRound.prototype, 'answered')

function takeForAgreement(this: CollectionRound, peer: number, heldMs: readonly number[]): void {
  answered.call(
    this,
    peer,
    heldMs.map(() => Infinity),
  )
}

interface Case {
  readonly kind: string
  readonly play: () => Promise<Verdict>
  readonly plant: () => unknown
}

test.for(
  Object.entries<Case>({
    'frees values whose time is not over': {
      kind: 'kept/freed',
      play: () => run({}, [cache(150_000)]),
      plant: () => vi.spyOn(ExpiryProofs.prototype, 'provenAtMs').mockReturnValue(-Infinity),
    },
    'collects by a clock that runs ahead': {
      kind: 'kept/collected',
      play: () => run({ hasShortGrace: true }, [cache(20_000)]),
      plant() {
        vi.spyOn(SteadyClock.prototype, 'ms', 'get').mockImplementation(() => Date.now() + 3_600_000)
      },
    },
    'collects before the grace period is over': {
      kind: 'kept/early',
      // A clock that was ahead earlier excuses nothing.
      play: () =>
        run({ hasShortGrace: true }, [
          { kind: 'wrong clock', at: 0, byMs: 30_000, forMs: 500, atMs: 0 },
          call('set', 40_000),
          call('delete', 40_100),
          call('get', 50_000),
        ]),
      plant() {
        vi.spyOn(GracePeriod.prototype, 'dueAtMs').mockReturnValue(0)
      },
    },
    'collects early in the successor of a dropped map': {
      kind: 'kept/early',
      play: () => run({ hasShortGrace: true }, [{ kind: 'drops', first: 0, forMs: 60_000, atMs: 0 }]),
      plant: () => vi.spyOn(GracePeriod.prototype, 'dueAtMs').mockReturnValue(0),
    },
    'collects against the answer of a replica that has missed the delete': {
      kind: 'kept/early',
      play: () =>
        run({ pods: 3, hasShortGrace: true }, [
          call('set', 0),
          { kind: 'full disk', at: 2, forMs: 15_000, atMs: 100 },
          call('delete', 1_500),
        ]),
      plant: () => vi.spyOn(CollectionRound.prototype, 'answered').mockImplementation(takeForAgreement),
    },
    'erases the record of a hint without receipts': {
      kind: 'kept/dropped',
      play: () =>
        run({ pods: 4, hasShortGrace: true }, [{ kind: 'outage', at: 3, forMs: 15_000, atMs: 0 }, call('set', 3_000)]),
      plant: () =>
        vi
          .spyOn(OfferSender.prototype, 'offer')
          .mockImplementation(({ records }, done, ...rest) =>
            done({ fates: records.map(() => 'safe'), why: '' }, ...rest),
          ),
    },
  }),
)('a replica that %s: is reported', async ([, { kind, play, plant }]) => {
  expect((await play()).findings).toEqual([])
  plant()
  expect((await play()).findings.map((finding) => finding.kind)).toContain(kind)
})

test('an event on cue: strikes the pod whose disk has given it, and is left out without one', async () => {
  const crash = { kind: 'crash', at: 0, cue: 'collection', forMs: 300, atMs: 0 } as const
  const crashesIn = async (steps: readonly Step[]): Promise<readonly number[]> => {
    const { timeline } = await run({ hasShortGrace: true }, [crash, ...steps])
    const deletedAtS = Number.parseFloat(timeline.find((line) => line.includes('delete(p0000')) ?? '')
    return timeline
      .filter((line) => line.includes('* crash'))
      .map((line) => Math.floor(Number.parseFloat(line) - deletedAtS))
  }
  expect(await crashesIn([call('set', 0), call('delete', 100)])).toEqual([8])
  expect(await crashesIn([call('set', 0)])).toEqual([])
})
