/**
 * A short campaign against each target: every kind of fault once, on real processes. `npm run campaign` does the same
 * as often as is asked for, and prints how long it took until somebody went on.
 */
import { afterAll, describe, expect, test } from 'vitest'
import { Input } from '../../src/cli/terminal/command.ts'
import { UsageError } from '../../src/cli/terminal/failure.ts'
import { sharedCli } from '../support/built-cli.ts'
import { runCampaign } from './campaign.ts'
import { FAULTS, type Fault } from './faults.ts'
import { CAMPAIGN, optionsOf, type CommandLine } from './options.ts'
import { drawSchedule, parseSchedule, printSchedule, shrink, STRIKES, type Strike } from './schedule.ts'
import { Storm } from './storm.ts'
import { TARGETS } from './targets.ts'
import { drawTimeline } from './timeline.ts'
import { Random } from '../../src/core/base/random.ts'
import { killAll } from '../real/process/replica.ts'

const SEED = Number(process.env['CAMPAIGN_SEED'] ?? 1)
const ONCE = Object.fromEntries(FAULTS.map((fault) => [fault, 1])) as Record<Fault, number>

const main = sharedCli()

afterAll(() => {
  killAll()
})

test.for(TARGETS)(
  'campaign: %s hit by every fault once keeps every promise, and somebody goes on each time',
  async (target) => {
    console.log(`CAMPAIGN_SEED=${SEED}`)
    const setting = { target, replicas: 3, faults: ONCE, leaseMs: 800, leases: 3, seed: SEED }
    const result = await runCampaign({ ...setting, main })
    expect(result.violations).toEqual([])
    expect(Object.keys(result.recoveries).toSorted()).toEqual([...FAULTS].toSorted())
    expect(result.operations.ok).toBeGreaterThan(200)
    expect(result.checked.linearizable).toBeGreaterThan(100)
    if (target === 'registers') return
    expect(result.leaders).toBeGreaterThan(5)
    if (target === 'leader') return
    expect(result.late.refusedByReplicas).toBeGreaterThan(3)
    expect(result.late.refusedByGate).toBeGreaterThan(3)
  },
)

const parseOptions = (args: readonly string[]): CommandLine => optionsOf(new Input(CAMPAIGN, args))

describe('the command line of a campaign', () => {
  test('counts, target and lease are read; what is left out has defaults', () => {
    expect(parseOptions(['lock', '--kills', '100', '--stops', '0', '--replicas', '5', '--json'])).toMatchObject({
      target: 'lock',
      replicas: 5,
      leaseMs: 800,
      leases: 3,
      faults: { kill: 100, stop: 0, busy: 5 },
    })
  })

  test.for([
    [
      ['everybody'],
      /no target "everybody": use seat, lock, leader, registers, all, members, deploys, kubernetes, growth, addition or quorums/,
    ],
    [['seat', 'lock'], /unexpected argument "lock"/],
    [['--kills', 'many'], /--kills is "many": use a whole number from 0/],
    [['--replicas', '4'], /--replicas is 3 or 5/],
    [['all', '--schedule', 'kill z 5'], /--schedule takes strikes such as/],
    [['--kill', '3'], /unknown option --kill; did you mean --kills/],
  ] as const)('%j is refused', ([args, message]) => {
    expect(() => parseOptions(args)).toThrow(UsageError)
    expect(() => parseOptions(args)).toThrow(message)
  })
})

describe('the schedule of a storm', () => {
  const ids = ['a', 'b', 'c']

  test('has every kind of fault once, and is read back as it was printed', () => {
    const schedule = drawSchedule(new Random(SEED), ids)
    expect(schedule.map(({ kind }) => kind).toSorted()).toEqual([...STRIKES].toSorted())
    expect(parseSchedule(printSchedule(schedule), ids)).toEqual(schedule)
    for (const text of ['', 'kill', 'kill d 5', 'hit a 5', 'kill a soon', 'kill a 5 6']) {
      expect(parseSchedule(text, ids)).toBe(undefined)
    }
  })

  test('shrinks to the strikes that break something together', async () => {
    const schedule = drawSchedule(new Random(SEED), ids)
    const needed = ['wipe', 'clock']
    const played: number[] = []
    const fails = (part: readonly Strike[]): Promise<boolean> => {
      played.push(part.length)
      return Promise.resolve(needed.every((kind) => part.some((strike) => strike.kind === kind)))
    }
    const shortest = await shrink(schedule, fails, 100)
    expect(shortest.map(({ kind }) => kind).toSorted()).toEqual(needed.toSorted())
    expect((await shrink(schedule, fails, 2)).length).toBeGreaterThan(2)
  })
})

test('a storm: kinds of faults that no other test has, under load on every kind of keyspace', async () => {
  const storm = await Storm.start({ main, ids: ['a', 'b', 'c'], seed: SEED })
  try {
    const schedule = parseSchedule('full a 2500, clock b 1000, busy c 700, io b 0', ['a', 'b', 'c']) ?? []
    const { broken, notes, checked, healthyMs } = await storm.round(schedule)
    expect(broken).toEqual([])
    expect(checked).toBeGreaterThan(200)
    expect(Object.keys(healthyMs).toSorted()).toEqual(['busy', 'clock', 'full', 'io'])
    const drawn = drawTimeline(notes)
    expect(drawn).toContain('--- full ---')
    expect(drawn).toContain('storage: full')
  } finally {
    await storm.close()
  }
})

test('a storm: all replicas replaced under load, killed, stopped, or still running behind a partition', async () => {
  const storm = await Storm.start({ main, ids: ['a', 'b', 'c'], seed: SEED })
  try {
    const schedule = parseSchedule('replace a 0, retire b 0, oust c 1500', ['a', 'b', 'c']) ?? []
    const { broken, strikes, checked, calls } = await storm.round(schedule)
    expect(broken).toEqual([])
    expect(strikes).toEqual({ replace: 1, retire: 1, oust: 1 })
    expect(checked).toBeGreaterThan(200)
    console.log(`replaced under load: ${calls.ok} calls ok, ${calls.fail} certainly not, ${calls.info} unknown`)
  } finally {
    await storm.close()
  }
})
