/**
 * Profiles of network and disk latencies: three simple ones, the published fits, and one from a file.
 */
import { readText } from '../../../runtime/system/text-file.ts'
import type { Random } from '../../../core/base/random.ts'
import { profiles as PUBLISHED, type Latencies, type ReplicaLatencies } from '../../predict/index.ts'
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
  /** Mean one-way delays inside a zone and between two, where there are no legs; mostly exponential, some far longer. */
  readonly nearMs: number
  readonly farMs: number
  /** The legs of the WARS model, disks included; each message is then delayed on its own, without keeping order. */
  readonly legs?: Latencies | readonly ReplicaLatencies[]
  /** The time of a flush. */
  readonly flushMs: number
}

const PLAIN = { zones: [''], farMs: 0 } as const
const FITTED = { zones: [''], nearMs: 0, farMs: 0, flushMs: 0 } as const

const FITS: readonly Profile[] = [
  { name: 'LNKD-SSD', title: "LinkedIn's SSDs", about: 'fit of LinkedIn, solid state disks', ...FITTED },
  { name: 'LNKD-DISK', title: "LinkedIn's disks", about: 'fit of LinkedIn, spinning disks', ...FITTED },
  { name: 'YMMR', title: "Yammer's servers", about: 'fit of Yammer', ...FITTED },
  {
    name: 'WAN',
    title: "LinkedIn's disks 75 ms apart",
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
    title: 'A local network',
    about: '0.25 ms one way, flushes of 0.5 ms',
    ...PLAIN,
    nearMs: 0.25,
    flushMs: 0.5,
  },
  {
    name: 'three-regions',
    title: 'Three regions',
    about: '0.25 ms inside a region, 40 ms between two',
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
    case 'prepare':
      return 'w'
    case 'written':
    case 'assigned':
    case 'accepted':
    case 'promised':
      return 'a'
    case 'read-answer':
    case 'read-answers':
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
  legs: NonNullable<Profile['legs']>,
  at: { readonly kind: WireMessage['kind']; readonly replica: number; readonly isRemote: boolean },
): number {
  const isList = Array.isArray(legs)
  const one = (isList ? legs[at.replica % legs.length] : legs) as ReplicaLatencies
  const remoteMs = at.isRemote && !isList ? ((legs as Latencies).remoteMs ?? 0) : 0
  return drawMs(random, one[legOf(at.kind)]) + remoteMs
}
