/**
 * The command line of a campaign.
 */
import { usage, type Input, type Syntax } from '../../src/cli/terminal/command.ts'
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
  readonly target: TargetName | 'all' | 'members' | 'deploys' | 'kubernetes' | 'growth' | 'addition' | 'quorums'
  readonly deploys: number
  readonly keys: number
  /** How long a storm lasts. */
  readonly minutes: number
  /** Played once instead of what is drawn. */
  readonly schedule: readonly Strike[] | undefined
  readonly history: string | undefined
}

/** The option of each fault, how often it is done by default, and what it is. */
const COUNTS: Readonly<Record<Fault, readonly [option: string, usual: number, help: string]>> = {
  end: ['ends', 3, 'SIGTERM: the process hands over what it leads'],
  kill: ['kills', 10, 'SIGKILL'],
  stop: ['stops', 5, 'SIGSTOP'],
  busy: ['busy', 5, 'a loop that leaves the process no time for anything else'],
  cut: ['cuts', 3, 'nothing passes between it and the others'],
  mute: ['mute', 3, 'what it sends is lost'],
  deaf: ['deaf', 3, 'what is sent to it is lost'],
  bridge: ['bridges', 3, 'two halves that hear nothing of each other, and one replica that hears both'],
}

export const CAMPAIGN: Syntax = {
  name: 'campaign',
  call: 'npm run campaign --',
  summary: 'Hit real replica processes under load again and again, and check what their clients saw.',
  positionals: ['[TARGET]'],
  options: {
    ...Object.fromEntries(
      Object.values(COUNTS).map(([name, usual, help]) => [
        name,
        { value: 'N', help: `${help}; ${usual} times by default` },
      ]),
    ),
    deploys: { value: 'N', help: 'for deploys: how often all processes are replaced; 200 by default' },
    keys: {
      value: 'N',
      help: 'for kubernetes, growth and addition: how many keys there are before; 100000 by default',
    },
    minutes: { value: 'N', help: 'for all: how long new schedules are drawn; 60 by default' },
    schedule: { value: 'TEXT', help: 'for all: play this one, such as "kill a 900, wipe b 2000" with milliseconds' },
    replicas: { value: 'N', help: '3, the default, or 5' },
    'lease-ms': { value: 'N', help: '800 by default' },
    leases: { value: 'N', help: 'how long a fault lasts that does not end the process; 3 by default' },
    seed: { value: 'N', help: "draws order, victims and load; it does not replay the processes' own timing" },
    history: { value: 'FILE', help: 'write the history to this file' },
  },
  notes: `Targets:
  seat        the process that leads a group, of three that stand for it; the default
  lock        the process that holds a lock, of three that want it
  leader      the replica that leads the keyspace of the clients
  registers   any replica; clients work on registers all the while, with the other targets as well
  all         any replica, its links, its disk and its clock, by every kind of fault for an hour; clients work on
              keyspaces of every kind. A schedule that breaks a promise is shrunk, and who knew what when is drawn
  members     the same with replicas that are replaced: killed, stopped, or still running behind a partition
  deploys     deploys of processes without names and disks, in turn by surge, one by one and all at once, while a
              client counts and a job is due
  kubernetes  the manifests of examples/deploy under the real controllers of Kubernetes: rollouts, 3, 8 and 3 pods,
              and an eviction. Needs etcd, kube-apiserver, kube-controller-manager and kubectl on the PATH
  growth      1, 3, 5 and then 3 replicas with disks, by the command line and under load; one is killed in each
              change, unless --kills is 0
  addition    no faults: a fourth replica is added under load, and what that takes is measured
  quorums     all pairs of R and W for N = 3, and a quorum set, with none, one and two replicas killed: expected
              beside observed, for get, watch, set and update

Further faults of a schedule: ${[...DISK_FAULTS, ...REPLACEMENTS].join(', ')}.
The command exits with 1 if a promise was broken or nobody went on after a fault, and with 2 for an invalid command line.`,
  examples: ['npm run campaign -- lock --kills 100', 'npm run campaign -- all --minutes 10'],
}

export function optionsOf(input: Input): CommandLine {
  const target = input.optional(0) ?? 'seat'
  if (![...TARGETS, 'all', 'members', 'deploys', 'kubernetes', 'growth', 'addition', 'quorums'].includes(target)) {
    const known = `${TARGETS.join(', ')}, all, members, deploys, kubernetes, growth, addition or quorums`
    throw usage(CAMPAIGN, `there is no target ${JSON.stringify(target)}: use ${known}`)
  }
  const replicas = input.number('replicas', { min: 3, max: 5 }) ?? 3
  if (replicas === 4) throw usage(CAMPAIGN, '--replicas is 3 or 5')
  const text = input.text('schedule')
  const schedule = text === undefined ? undefined : parseSchedule(text, IDS.slice(0, replicas))
  if (text !== undefined && schedule === undefined) {
    throw usage(CAMPAIGN, `--schedule takes strikes such as "kill a 900, wipe b 2000", and not ${JSON.stringify(text)}`)
  }
  const faults = FAULTS.map((fault) => {
    const [name, usual] = COUNTS[fault]
    return [fault, input.number(name, { min: 0, max: 100_000 }) ?? usual] as const
  })
  return {
    target: target as CommandLine['target'],
    deploys: input.number('deploys', { min: 1, max: 100_000 }) ?? 200,
    keys: input.number('keys', { min: 1, max: 10_000_000 }) ?? 100_000,
    minutes: input.number('minutes', { min: 1, max: 10_000 }) ?? 60,
    schedule,
    replicas,
    faults: Object.fromEntries(faults) as Record<Fault, number>,
    leaseMs: input.number('lease-ms', { min: 100, max: 60_000 }) ?? 800,
    leases: input.number('leases', { min: 1, max: 10_000 }) ?? 3,
    seed: input.number('seed', { min: 0, max: Number.MAX_SAFE_INTEGER }) ?? Date.now() % 1_000_000,
    history: input.text('history'),
  }
}
