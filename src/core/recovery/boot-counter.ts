/**
 * The identity of a replica's data: its incarnation, the run of the process, and the *boot counter*.
 *
 * The boot counter rises with each start and, while the replica takes writes, with each heartbeat. The other replicas
 * store the highest value. If they have seen a higher one than the replica has, its data is an older copy. A new
 * incarnation continues above the counter of the earlier one, so the counters of a member are ordered across losses.
 *
 * After the rise at a start, the counter is frozen until a peer has confirmed the data, also across further starts. An older copy
 * would otherwise overtake the value that the peers have stored.
 */
import type { Boot } from '../protocol/message.ts'
import { numbersIn, numbersRecord, writeOwn } from '../model/records/own-records.ts'
import type { RecordWrite } from '../model/records/record.ts'
import type { Step } from '../protocol/step.ts'

export interface BootRecord extends Boot {
  /** 1 or higher; 0 if nothing is known of the member. */
  readonly bootCounter: number
  /** Whether an earlier incarnation of the member is known. */
  readonly hadAnother?: true
}

export const NO_BOOT: BootRecord = { incarnation: 0, run: 0, bootCounter: 0 }

/** The state that a replica stores about itself. */
export interface SelfRecord {
  readonly bootCounter: number
  /** Whether another replica has answered an announcement since this data was created. */
  readonly hasMet: boolean
  /** Whether data of an earlier incarnation is still missing. */
  readonly isRecovering: boolean
  /** Whether every other replica has confirmed that it knows no earlier incarnation. */
  readonly isFirst: boolean
  /** The most recent earlier incarnations. */
  readonly past: readonly number[]
}

export const NEW_SELF: SelfRecord = { bootCounter: 0, hasMet: false, isRecovering: false, isFirst: false, past: [] }

const SELF_KEY = '/self'
const FROZEN_KEY = '/frozen'
const BOOT_PREFIX = '/life/'
const PAST_MAX = 8
const HAS_MET = 1
const IS_RECOVERING = 2
const IS_FIRST = 4

export function withPastIncarnation(past: readonly number[], incarnation: number): readonly number[] {
  return [incarnation, ...past.filter((other) => other !== incarnation)].slice(0, PAST_MAX)
}

export function writeSelf({ bootCounter, hasMet, isRecovering, isFirst, past }: SelfRecord, step: Step): void {
  const flags = (hasMet ? HAS_MET : 0) | (isRecovering ? IS_RECOVERING : 0) | (isFirst ? IS_FIRST : 0)
  writeOwn(SELF_KEY, numbersRecord(bootCounter, [flags, ...past]), step)
}

export function readSelf({ key, record }: RecordWrite): SelfRecord | undefined {
  if (key !== SELF_KEY || record.kind !== 'lww') return undefined
  const [flags = 0, ...past] = numbersIn(record)
  return {
    bootCounter: record.at,
    hasMet: (flags & HAS_MET) !== 0,
    isRecovering: (flags & IS_RECOVERING) !== 0,
    isFirst: (flags & IS_FIRST) !== 0,
    past,
  }
}

/** Stores the runs that have announced the frozen counter. A peer may know it under any of them. */
export function writeFrozenRuns(runs: readonly number[], bootCounter: number, step: Step): void {
  writeOwn(FROZEN_KEY, runs.length === 0 ? undefined : numbersRecord(bootCounter, runs), step)
}

export function readFrozenRuns({
  key,
  record,
}: RecordWrite): { readonly bootCounter: number; readonly runs: readonly number[] } | undefined {
  return key === FROZEN_KEY && record.kind === 'lww' ? { bootCounter: record.at, runs: numbersIn(record) } : undefined
}

/** Whether these own records belong to a replica that has ever heard from another one. */
export function hasMetOthers(own: readonly RecordWrite[]): boolean {
  return own.some((write) => readBootRecord(write) !== undefined || readSelf(write)?.hasMet === true)
}

/** Stores another member's boot record, or deletes it. */
export function writeBootRecord(memberId: string, boot: BootRecord | undefined, step: Step): void {
  if (boot === undefined) return writeOwn(BOOT_PREFIX + memberId, undefined, step)
  const { incarnation, run, bootCounter, hadAnother = false } = boot
  writeOwn(BOOT_PREFIX + memberId, numbersRecord(bootCounter, [incarnation, run, hadAnother ? 1 : 0]), step)
}

export function readBootRecord({
  key,
  record,
}: RecordWrite): { readonly memberId: string; readonly boot: BootRecord } | undefined {
  if (!key.startsWith(BOOT_PREFIX) || record.kind !== 'lww') return undefined
  const [incarnation = 0, run = 0, hadAnother] = numbersIn(record)
  const boot = { incarnation, run, bootCounter: record.at, ...(hadAnother === 1 && { hadAnother: true as const }) }
  return { memberId: key.slice(BOOT_PREFIX.length), boot }
}
