/**
 * The command line of a campaign.
 */
import { parseArgs } from 'node:util'
import { FAULTS, type Fault, type FaultCounts } from './faults.ts'
import { DISK_FAULTS, parseSchedule, REPLACEMENTS, type Strike } from './schedule.ts'
import { TARGETS, type TargetName } from './targets.ts'

/** The replicas: the first three, or all of them. */
export const IDS = ['a', 'b', 'c', 'd', 'e'] as const

export interface CampaignOptions {
  readonly target: TargetName
  readonly replicas: number
  readonly faults: FaultCounts
  readonly leaseMs: number
  /** How long a fault lasts that does not end by itself. */
  readonly leases: number
  readonly seed: number
}

export interface CommandLine extends Omit<CampaignOptions, 'target'> {
  /** `all` and `members` are storms. */
  readonly target: TargetName | 'all' | 'members' | 'deploys' | 'growth' | 'addition'
  readonly deploys: number
  readonly keys: number
  /** How long a storm lasts. */
  readonly minutes: number
  /** Played once instead of what is drawn. */
  readonly schedule: readonly Strike[] | undefined
  readonly json: boolean
  readonly help: boolean
  readonly history: string | undefined
}

/** The command line made no sense; the message says what would. */
export class UsageError extends Error {
  override readonly name = 'UsageError'
}

/** How the options of the faults are called, and how many there are by default. */
const COUNTS: Readonly<Record<Fault, readonly [option: string, usual: number]>> = {
  end: ['ends', 3],
  kill: ['kills', 10],
  stop: ['stops', 5],
  busy: ['busy', 5],
  cut: ['cuts', 3],
  mute: ['mute', 3],
  deaf: ['deaf', 3],
  bridge: ['bridges', 3],
}

export const HELP = `npm run campaign -- [TARGET] [options]

Real replica processes under load, hit again and again; then judges look at what their clients saw.

Targets:
  seat        the process that leads a group, of three that stand for it; the default
  lock        the process that holds a lock, of three that want it
  leader      the replica that leads the keyspace of the clients
  registers   any replica; clients work on registers all the while, with the other targets as well
  all         any replica, its links, its disk and its clock, by every kind of fault for an hour; clients work on
              keyspaces of every kind. A schedule that breaks a promise is shrunk, and who knew what when is drawn
  members     the same with replicas that are replaced: killed, stopped, or still running behind a partition
  deploys     deploys of processes without names and disks, in turn by surge, one by one and all at once, while a
              client counts and a job is due
  growth      1, 3, 5 and then 3 replicas with disks, by the command line and under load; one is killed in each
              change, unless --kills is 0
  addition    no faults: a fourth replica is added under load, and what that takes is measured

How often each is done, and to whom the target says:
  --ends N      SIGTERM: it hands over what it leads; ${COUNTS.end[1]} by default
  --kills N     SIGKILL; ${COUNTS.kill[1]}
  --stops N     SIGSTOP; ${COUNTS.stop[1]}
  --busy N      a loop that leaves the process no time for anything else; ${COUNTS.busy[1]}
  --cuts N      nothing passes between it and the others; ${COUNTS.cut[1]}
  --mute N      what it sends is lost; ${COUNTS.mute[1]}
  --deaf N      what is sent to it is lost; ${COUNTS.deaf[1]}
  --bridges N   two halves that hear nothing of each other, and one replica that hears both; ${COUNTS.bridge[1]}

For deploys:
  --deploys N       how often all processes are replaced; 200 by default

For growth and addition:
  --keys N          how many keys there are before; 100000 by default

For all:
  --minutes N       how long new schedules are drawn; 60 by default
  --schedule TEXT   plays this one, such as "kill a 900, wipe b 2000" with milliseconds. Further kinds: ${DISK_FAULTS.join(', ')},
                    ${REPLACEMENTS.join(', ')}

  --replicas N    3, the default, or 5
  --lease-ms N    800 by default
  --leases N      how long a fault lasts that does not end the process; 3 by default
  --seed N        draws order, victims and load; the processes' own timing is not replayed by it
  --history FILE  writes the history there
  --json          prints the result as JSON
  --help          this text

Ends with 1 when a promise was broken or nobody went on after a fault, with 2 for a command line that makes no sense.
`

export function parseOptions(args: readonly string[]): CommandLine {
  const { values, positionals } = parse(args)
  const [target = 'seat', extra] = positionals
  if (extra !== undefined) throw new UsageError(`${JSON.stringify(extra)} is one argument too many`)
  if (![...TARGETS, 'all', 'members', 'deploys', 'growth', 'addition'].includes(target)) {
    throw new UsageError(
      `there is no target ${JSON.stringify(target)}: use ${TARGETS.join(', ')}, all, members, deploys, growth or addition`,
    )
  }
  const whole = (name: string, usual: number, [min, max]: readonly [number, number]): number => {
    const text = values[name]
    if (text === undefined) return usual
    const value = typeof text === 'string' && /^\d{1,15}$/.test(text) ? Number(text) : NaN
    if (value >= min && value <= max) return value
    throw new UsageError(`--${name} takes a whole number from ${min} to ${max}`)
  }
  const replicas = whole('replicas', 3, [3, 5])
  if (replicas === 4) throw new UsageError('--replicas is 3 or 5')
  const text = values['schedule'] as string | undefined
  const schedule = text === undefined ? undefined : parseSchedule(text, IDS.slice(0, replicas))
  if (text !== undefined && schedule === undefined) {
    throw new UsageError(`--schedule takes strikes such as "kill a 900, wipe b 2000", and not ${JSON.stringify(text)}`)
  }
  const faults = FAULTS.map((fault) => [fault, whole(...COUNTS[fault], [0, 100_000])] as const)
  return {
    target: target as CommandLine['target'],
    deploys: whole('deploys', 200, [1, 100_000]),
    keys: whole('keys', 100_000, [1, 10_000_000]),
    minutes: whole('minutes', 60, [1, 10_000]),
    schedule,
    replicas,
    faults: Object.fromEntries(faults) as Record<Fault, number>,
    leaseMs: whole('lease-ms', 800, [100, 60_000]),
    leases: whole('leases', 3, [1, 10_000]),
    seed: whole('seed', Date.now() % 1_000_000, [0, Number.MAX_SAFE_INTEGER]),
    json: values['json'] === true,
    help: values['help'] === true,
    history: values['history'] as string | undefined,
  }
}

function parse(args: readonly string[]): ReturnType<typeof parseArgs> {
  const text = { type: 'string' } as const
  const named = [
    ...Object.values(COUNTS).map(([name]) => name),
    'replicas',
    'lease-ms',
    'leases',
    'seed',
    'history',
    'minutes',
    'deploys',
    'keys',
    'schedule',
  ]
  try {
    return parseArgs({
      args: [...args],
      allowPositionals: true,
      options: {
        ...Object.fromEntries(named.map((name) => [name, text])),
        json: { type: 'boolean' },
        help: { type: 'boolean', short: 'h' },
      },
    })
  } catch (error) {
    throw new UsageError((error as Error).message)
  }
}
