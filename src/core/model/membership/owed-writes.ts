/**
 * The writes that a former member of a fleet may still owe.
 *
 * If one replica alone is a write quorum, as with `w: 1`, no other replica is certain to have its writes. A fleet replaces such a
 * member all the same, and records a debt in the layout. Strict reads of the keys in question fail until the member's data was
 * offered (offers/earlier-data.ts), or until an operator gives it up.
 */
import type { Debt } from './fleet-state.ts'
import type { ClusterLayout, Member } from './layout.ts'
import { publicName } from './places.ts'

/** By the fingerprint of a keyspace: a bit for each partition. */
export type OwedKeys = ReadonlyMap<number, bigint>

/** A layout travels on every link, so the oldest debts are joined beyond this number. Only an operator ends a joined debt. */
const DEBTS_MAX = 8
const JOINED = 'former-members'
/** Tombstones are kept this long for a debtor, so that its records can be merged without an operator. */
const AWAITED_MS = 86_400_000

const NONE: readonly Debt[] = []

export function debtsIn({ fleet }: ClusterLayout): readonly Debt[] {
  return fleet?.debts ?? NONE
}

/** The debt that concerns a partition of a keyspace, or any of its partitions. */
export function debtOn(
  layout: ClusterLayout,
  { keyspace, partition }: { readonly keyspace: number; readonly partition?: number | undefined },
): Debt | undefined {
  const concerns = ({ keyspaces, partitions }: Debt['keys'][number]): boolean =>
    keyspaces.includes(keyspace) && (partition === undefined || ((BigInt(partitions) >> BigInt(partition)) & 1n) === 1n)
  return debtsIn(layout).find(({ keys }) => keys.some(concerns))
}

/** The debt of the data with this incarnation. */
export function debtOf(layout: ClusterLayout, incarnation: number): Debt | undefined {
  return debtsIn(layout).find((debt) => debt.incarnation === incarnation)
}

export function keyspacesOf({ keys }: Debt): readonly number[] {
  return keys.flatMap(({ keyspaces }) => keyspaces)
}

/** Whether the tombstones of a keyspace still wait for a debtor. */
export function awaitsDebtor(layout: ClusterLayout, at: Readonly<Record<'keyspace' | 'wallMs', number>>): boolean {
  return debtsIn(layout).some((debt) => at.wallMs - debt.at < AWAITED_MS && keyspacesOf(debt).includes(at.keyspace))
}

/** Returns the same layout object if the member owes nothing. */
export function withDebt(layout: ClusterLayout, member: Member, owed: OwedKeys, wallMs: number): ClusterLayout {
  const { fleet, number } = layout
  if (fleet === undefined || owed.size === 0) return layout
  const { incarnation = 0 } = member
  const usual = `former-${publicName(member)}`
  const debt = {
    name: debtsIn(layout).some(({ name }) => name === usual) ? `${usual}-${number}` : usual,
    ...(incarnation !== 0 && { incarnation }),
    at: Math.floor(wallMs),
    keys: grouped(owed),
  }
  const all = [...debtsIn(layout), debt]
  const debts = all.length > DEBTS_MAX ? [joined(all.slice(0, 2)), ...all.slice(2)] : all
  return { ...layout, fleet: { ...fleet, debts } }
}

/** `undefined` if the layout has no debt of this name. */
export function withoutDebt(layout: ClusterLayout, name: string): ClusterLayout | undefined {
  const debts = debtsIn(layout).filter((debt) => debt.name !== name)
  if (layout.fleet === undefined || debts.length === debtsIn(layout).length) return undefined
  const { debts: _, ...fleet } = layout.fleet
  return { ...layout, fleet: debts.length === 0 ? fleet : { ...fleet, debts } }
}

/** What an operator can do about a debt. */
function remedyFor({ name, incarnation }: Debt): string {
  const command = `quorate recover --confirm ${name}`
  return incarnation === undefined
    ? `Give those writes up with ${command}`
    : `Start a process on its data. Only if that is lost, give those writes up with ${command}`
}

/** The reason why a strict read fails. */
export function whyUnreadable(debt: Debt): string {
  return `${debt.name} was replaced while it was away, and may have the only copy of a write. ${remedyFor(debt)}`
}

function grouped(owed: OwedKeys): Debt['keys'] {
  return [...new Set(owed.values())].map((partitions) => ({
    partitions: `0x${partitions.toString(16)}`,
    keyspaces: [...owed.keys()].filter((keyspace) => owed.get(keyspace) === partitions),
  }))
}

function joined(debts: readonly Debt[]): Debt {
  const owed = new Map<number, bigint>()
  for (const { keyspaces, partitions } of debts.flatMap(({ keys }) => keys)) {
    for (const keyspace of keyspaces) owed.set(keyspace, (owed.get(keyspace) ?? 0n) | BigInt(partitions))
  }
  return { name: JOINED, at: Math.max(...debts.map(({ at }) => at)), keys: grouped(owed) }
}
