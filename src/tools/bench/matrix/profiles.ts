/**
 * Profiles of network and disk latencies: three simple ones, the published fits, and one from a file.
 */
import { readText } from '../../../runtime/system/text-file.ts'
import { Random } from '../../../core/base/random.ts'
import { profiles as PUBLISHED, type Distribution, type Latencies, type ReplicaLatencies } from '../../predict/index.ts'
import { LATENCY_FILE } from '../../predict/file-limits.ts'
import { parseLatencies } from '../../predict/latency-file.ts'
import type { WireMessage } from '../../../runtime/codec/message-codec.ts'
import { drawMs } from './draws.ts'

export interface Profile {
  readonly name: string
  /** Its name in titles. */
  readonly title: string
  readonly about: string
  /** The zones of replicas and clients, in turn. */
  readonly zones: readonly string[]
  /** Mean one-way delays inside a zone and between two, where there are no legs. What varies of them is mostly exponential, and at times far longer. */
  readonly nearMs: number
  readonly farMs: number
  /** In place of `farMs`, for the pairs of zones that it has. A key is their sorted names, with a space between them. */
  readonly farMsBetween?: Readonly<Record<string, number>>
  /** The legs of the WARS model. Each message is then delayed on its own, without keeping order. */
  readonly legs?: Latencies | readonly ReplicaLatencies[]
  /** Whether a write spends its whole leg on the way and none on a disk, as in the model. Only the check of the model sets this. */
  readonly hasNoDisks?: true
  /** The longest flush that the legs give. What a write takes beyond it stays on its way. */
  readonly flushMsMax?: number
  /** The time of a flush, where there are no legs. */
  readonly flushMs: number
}

const PLAIN = { zones: [''], farMs: 0 } as const
const FITTED = { zones: [''], nearMs: 0, farMs: 0, flushMs: 0 } as const

const FITS: readonly Profile[] = [
  { name: 'LNKD-SSD', title: "LinkedIn's SSDs", about: 'fit of LinkedIn, solid state disks', ...FITTED },
  { name: 'LNKD-DISK', title: "LinkedIn's disks", about: 'fit of LinkedIn, spinning disks', ...FITTED },
  // One write in sixteen takes a third of a second here. As a flush, that would hold up every write behind it.
  { name: 'YMMR', title: "Yammer's servers", about: 'fit of Yammer', ...FITTED, flushMsMax: 10 },
  {
    name: 'WAN',
    title: 'Disks 75 ms apart',
    about: 'LNKD-DISK, 75 ms between replicas',
    ...FITTED,
    zones: ['1', '2', '3'],
  },
].map((profile) => ({ ...profile, legs: PUBLISHED[profile.name as keyof typeof PUBLISHED] }))

export const PROFILES: readonly Profile[] = [
  {
    name: 'loopback',
    title: 'One machine',
    about: '30 µs one way, in memory',
    ...PLAIN,
    nearMs: 0.03,
    flushMs: 0,
  },
  {
    name: 'LAN',
    title: 'One rack',
    about: '0.25 ms one way, flushes of 0.5 ms',
    ...PLAIN,
    nearMs: 0.25,
    flushMs: 0.5,
  },
  {
    name: 'three-regions',
    title: 'Three regions',
    about: '0.25 ms one way inside a region, 40 ms between two, flushes of 0.5 ms',
    zones: ['eu', 'us', 'asia'],
    nearMs: 0.25,
    farMs: 40,
    flushMs: 0.5,
  },
  ...FITS,
]

const NAME = /^[\w.-]{1,32}$/

/** A profile from a file as `quorate predict --file` takes it; throws a sentence that says what is wrong with it. */
export async function profileFrom(file: string, name?: string): Promise<Profile> {
  const legs = parseLatencies(await readText(file, LATENCY_FILE), name)
  if (Array.isArray(legs) && legs.length === 0) throw new Error('the list has the latencies of no replica')
  if (name !== undefined && !NAME.test(name)) throw new Error(`${JSON.stringify(name)} is not a name of a profile`)
  return {
    name: name ?? 'file',
    title: name ?? 'Your latencies',
    about: `legs from ${file}`,
    ...FITTED,
    ...zonesFor(legs),
    legs,
  }
}

function zonesFor(legs: Latencies | readonly ReplicaLatencies[]): { readonly zones: readonly string[] } {
  return { zones: 'remoteMs' in legs && (legs.remoteMs ?? 0) > 0 ? ['1', '2', '3'] : [''] }
}

/** The leg of the WARS model that a message belongs to. */
export function legOf(kind: WireMessage['kind']): 'w' | 'a' | 'r' | 's' {
  switch (kind) {
    case 'write':
    case 'write-many':
    case 'assign':
    case 'assign-many':
    case 'accept':
    case 'amend':
    case 'accept-update':
    case 'prepare':
      return 'w'
    case 'written':
    case 'assigned':
    case 'accepted':
    case 'update-accepted':
    case 'promised':
      return 'a'
    case 'read-answer':
    case 'read-answers':
    case 'update-promised':
    case 'scan-page':
    case 'live-page':
    case 'keys-read':
    case 'opened':
    case 'refused':
    case 'pong':
    case 'read-register-ok':
    case 'preempted':
      return 's'
    default:
      return 'r'
  }
}

/** The delay of one message to or from a replica. */
export function legMs(
  random: Random,
  { legs, hasNoDisks, flushMsMax }: Profile,
  at: { readonly kind: WireMessage['kind']; readonly replica: number; readonly isRemote: boolean },
): number {
  const own = legsAt(legs as NonNullable<Profile['legs']>, at.replica)
  const leg = legOf(at.kind)
  const remoteMs = at.isRemote && !Array.isArray(legs) ? ((legs as Latencies).remoteMs ?? 0) : 0
  return remoteMs + drawMs(random, leg === 'w' && hasNoDisks !== true ? partsOf(own, flushMsMax).network : own[leg])
}

/** The time of one flush of a replica. */
export function flushMs(random: Random, profile: Profile, replica: number): number {
  const { legs, hasNoDisks, flushMsMax } = profile
  return legs === undefined || hasNoDisks === true
    ? profile.flushMs
    : drawMs(random, partsOf(legsAt(legs, replica), flushMsMax).disk)
}

function legsAt(legs: NonNullable<Profile['legs']>, replica: number): ReplicaLatencies {
  return (Array.isArray(legs) ? legs[replica % legs.length] : legs) as ReplicaLatencies
}

interface WriteLeg {
  readonly network: Distribution
  readonly disk: Distribution
}

const QUANTILES = 10_000
const WRITE_LEGS = new WeakMap<ReplicaLatencies, WriteLeg>()

/**
 * The model has one leg for a write, from its sender onto the disk. A read takes the same way and no flush, so at each percentile
 * the disk gets what the write takes longer. Legs that are alike leave nothing to the disk.
 */
function partsOf(legs: ReplicaLatencies, flushMsMax = Infinity): WriteLeg {
  let parts = WRITE_LEGS.get(legs)
  if (parts === undefined) {
    const [writes, reads] = [quantilesOf(legs.w), quantilesOf(legs.r)]
    const flushes = writes.map((ms, at) => Math.min(flushMsMax, Math.max(0, ms - (reads[at] as number))))
    parts = {
      network: { kind: 'samples', ms: writes.map((ms, at) => ms - (flushes[at] as number)) },
      disk: { kind: 'samples', ms: flushes },
    }
    WRITE_LEGS.set(legs, parts)
  }
  return parts
}

function quantilesOf(distribution: Distribution): number[] {
  const random = new Random(1)
  return Array.from({ length: QUANTILES }, () => drawMs(random, distribution)).toSorted((a, b) => a - b)
}

/** In milliseconds: between Dublin and Frankfurt, and from each of them to Virginia. */
export type RoundTrips = readonly [number, number, number]

/** Those between three regions of AWS. docs/reference/benchmarks.md names their source. */
export const ATLANTIC: RoundTrips = [20, 81, 89]

export function profileOf([near, fromDublin, fromFrankfurt]: RoundTrips): Profile {
  return {
    name: 'atlantic',
    title: 'Dublin, Frankfurt and Virginia',
    about: `round trips of ${near}, ${fromDublin} and ${fromFrankfurt} ms`,
    zones: ['dublin', 'frankfurt', 'virginia'],
    nearMs: 0.25,
    farMs: 0,
    farMsBetween: {
      'dublin frankfurt': near / 2,
      'dublin virginia': fromDublin / 2,
      'frankfurt virginia': fromFrankfurt / 2,
    },
    flushMs: 0.5,
  }
}
