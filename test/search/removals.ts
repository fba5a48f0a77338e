/**
 * The law Kept at the moment in which a replica gives something up. A record that is removed too early shows in a read only if a
 * further fault follows, so this judge looks at each change of a disk.
 *
 * It takes from the store only where a key is placed. Whether a value has expired follows from the true time.
 */
import { isSameBallot } from '../../src/core/base/ballot.ts'
import { presentIn, readLayout, type ClusterLayout, type Member } from '../../src/core/model/membership/layout.ts'
import { partsOf, placementOf } from '../../src/core/model/membership/placement.ts'
import { definitionFingerprint, type KeyspaceDefinition } from '../../src/core/model/options/keyspace-definition.ts'
import { hasDot } from '../../src/core/model/records/causal-context.ts'
import { wallOf } from '../../src/core/model/records/hybrid-time.ts'
import { OWN_KEYSPACE } from '../../src/core/model/records/own-records.ts'
import type { RecordChange, Sibling, StoredRecord, Version } from '../../src/core/model/records/record.ts'
import { registeredIn } from '../../src/core/registry/registered-keyspaces.ts'
import type { VirtualDirectory } from '../../src/tools/virtual/disk.ts'
import type { Machine } from '../../src/tools/virtual/world.ts'
import { SHORT_GRACE_MS, type Pod, type Pods } from './platform/pods.ts'
import type { Exception, Finding } from './history.ts'
import type { Overlapping } from './plan.ts'

/** What a change has done to the record of a map. */
export type Removal = 'freeing' | 'collection' | 'handover' | 'erasure'

/** What the judge knows of its run, as in `Site`. */
interface Circumstances {
  readonly plan: Overlapping
  readonly pods: Pods
  readonly findings: readonly Finding[]
  readonly harmedDisks: number
  readonly hasRolledBack: boolean
  readonly hasBlindCluster: boolean
  excuse(exception: Exception): void
  report(finding: Finding): void
}

interface Removed {
  readonly pod: Pod
  readonly definition: KeyspaceDefinition
  readonly keyspace: number
  readonly key: string
  readonly record: StoredRecord
}

interface FastClock {
  readonly machine: Machine
  readonly aheadMs: number
  readonly toMs: number
}

/** What a clock has decided reaches a disk within this time. */
const ECHO_MS = 6_000

const versionsIn = (record: StoredRecord | undefined): readonly Version[] =>
  record?.kind === 'dotted' ? record.siblings : record?.kind === 'lww' ? [record] : []

/** Whether a record has this version, or a write that has replaced it. */
function hasSeen(record: StoredRecord | undefined, version: Version): boolean {
  if (record?.kind === 'dotted') return hasDot(record.context, version as Sibling)
  return record?.kind === 'lww' && (record.at > version.at || (record.at === version.at && record.op >= version.op))
}

export class RemovalLaw {
  readonly #site: Circumstances
  readonly #beganAtMs: number
  /** By fingerprint. */
  readonly #definitions = new Map<number, KeyspaceDefinition>()
  /** The directory that each machine has last written to. */
  readonly #directories = new Map<Machine, { readonly pod: Pod; readonly directory: VirtualDirectory }>()
  /** By operation: the true time at which an expiring value ends, whichever clock its writer had. */
  readonly #endsAtMs = new Map<number, number>()
  /** The names of the maps whose drop is under way or in doubt, and the fingerprints of those that were dropped. */
  readonly #dropping = new Set<string>()
  readonly #dropped = new Set<number>()
  #fastClocks: readonly FastClock[] = []

  constructor(site: Circumstances) {
    this.#site = site
    this.#beganAtMs = Date.now() - site.pods.nowMs
  }

  /** Lets replicas erase the map of this name, but not one that follows a drop which has succeeded. */
  async dropping<Told extends { readonly isOk: boolean }>(name: string, drop: () => Promise<Told>): Promise<Told> {
    const isInDoubt = this.#dropping.has(name)
    this.#dropping.add(name)
    const told = await drop()
    for (const [keyspace, definition] of this.#definitions) if (definition.name === name) this.#dropped.add(keyspace)
    if (told.isOk && !isInDoubt) this.#dropping.delete(name)
    return told
  }

  /** The clock of a machine is off from now on. */
  noteClock(machine: Machine, { byMs, forMs }: Readonly<Record<'byMs' | 'forMs', number>>): void {
    const toMs = this.#site.pods.nowMs + forMs + ECHO_MS
    if (byMs > 0) this.#fastClocks = [...this.#recentlyFast, { machine, aheadMs: byMs, toMs }]
  }

  /** The disk of this machine is destroyed. */
  forget(machine: Machine): void {
    this.#directories.delete(machine)
  }

  /** Judges a change that the directory is about to take. */
  judge(pod: Pod, directory: VirtualDirectory, change: RecordChange): Removal | undefined {
    const { keyspace, key, record: after } = change
    this.#directories.set(pod.machine, { pod, directory })
    const registered = keyspace === OWN_KEYSPACE && after !== undefined && registeredIn({ ...change, record: after })
    if (registered) this.#definitions.set(definitionFingerprint(registered.definition), registered.definition)
    for (const { op, expires } of versionsIn(after))
      if (expires !== undefined && !this.#endsAtMs.has(op)) this.#endsAtMs.set(op, expires - this.#aheadMs)
    const [definition, record] = [this.#definitions.get(keyspace), directory.records.read(keyspace, key)]
    if (definition === undefined || record === undefined) return undefined
    const removed = { pod, definition, keyspace, key, record }
    if (after !== undefined) return this.#judgeFreeing(removed, after)
    if (this.#dropping.has(definition.name) || this.#dropped.has(keyspace)) return 'erasure'
    const layout = pod.node?.wiring.replica && pod.node.memberChanges.layout
    if (layout === undefined) return undefined
    const list = placementOf(definition, { layout }).listOf(key)
    if (list.replicas.some((member) => layout.members[member]?.id === directory.identity.replicaId)) {
      this.#judgeCollection(removed, layout)
      return 'collection'
    }
    this.#judgeHandover(removed, Math.min(...partsOf(list).map(({ replicas }) => replicas.length)))
    return 'handover'
  }

  get #nowMs(): number {
    return this.#beganAtMs + this.#site.pods.nowMs
  }

  get #recentlyFast(): readonly FastClock[] {
    return this.#fastClocks.filter(({ toMs }) => toMs >= this.#site.pods.nowMs)
  }

  get #aheadMs(): number {
    return Math.max(0, ...this.#recentlyFast.map(({ aheadMs }) => aheadMs))
  }

  #isLive({ op, value, expires = Infinity }: Version): boolean {
    return value !== null && (this.#endsAtMs.get(op) ?? expires) > this.#nowMs
  }

  #judgeFreeing(removed: Removed, after: StoredRecord): Removal | undefined {
    const isEmptied = (version: Version): boolean =>
      versionsIn(after).some(({ op, value }) => op === version.op && value === null)
    const freed = versionsIn(removed.record).filter((version) => version.value !== null && isEmptied(version))
    if (freed.some((version) => this.#isLive(version))) this.#report('kept/freed', removed, 'frees a live value of')
    return freed.length === 0 ? undefined : 'freeing'
  }

  #judgeCollection(removed: Removed, layout: ClusterLayout): void {
    const { plan, hasRolledBack } = this.#site
    const [aheadMs, fastClocks] = [this.#aheadMs, new Set(this.#recentlyFast.map(({ machine }) => machine))]
    const { record } = removed
    const graceMs = plan.setting.hasShortGrace === true ? SHORT_GRACE_MS : Infinity
    if (versionsIn(record).some((version) => this.#isLive(version))) {
      // A grace period on the slowest clock of a majority counts as proof of an expiry (docs/internals/deletes.md).
      const isMisled = aheadMs > graceMs && 2 * fastClocks.size > presentIn(layout).length
      if (isMisled) this.#site.excuse('clock')
      else this.#report('kept/collected', removed, 'collects a live value of')
    }
    if (isStillNeeded(record)) this.#report('kept/collected', removed, 'collects a value, token or open round of')
    if (versionsIn(record).some(({ at }) => wallOf(at) + graceMs > this.#nowMs + aheadMs))
      this.#report('kept/early', removed, 'collects within its grace period the tombstone of')
    const behind = this.#others(removed).find(
      ({ directory, held }) => this.#hasReplacedValue(held, record) && isOfMember(directory, layout),
    )
    if (behind !== undefined && hasRolledBack) this.#site.excuse('outvoted')
    else if (behind !== undefined)
      this.#report('kept/early', removed, `collects, while ${behind.pod.name} has a deleted value, the tombstone of`)
  }

  /** Registers are left out: a state that was never chosen may be erased without a copy. */
  #judgeHandover(removed: Removed, replicas: number): void {
    const others = this.#others(removed)
    const has = (held: StoredRecord | undefined, version: Version): boolean =>
      hasSeen(held, version) || (held === undefined && !this.#isLive(version))
    const copies = Math.min(
      ...versionsIn(removed.record).map((version) => others.filter(({ held }) => has(held, version)).length),
    )
    if (copies < replicas - this.#site.harmedDisks)
      this.#report('kept/dropped', removed, `erases, with ${copies} of ${replicas} copies on other disks, its copy of`)
  }

  /** Whether `held` has a live value that `record` has replaced. */
  #hasReplacedValue(held: StoredRecord | undefined, record: StoredRecord): boolean {
    if (held?.kind === 'register' && record.kind === 'register')
      return held.state.value !== null && held.state.revision < record.state.revision
    return versionsIn(held).some((version) => this.#isLive(version) && hasSeen(record, version))
  }

  /** The other disks, each with its durable record of the key. */
  #others({ pod: { machine }, keyspace, key }: Removed): readonly OtherDisk[] {
    const others = [...this.#directories].filter(([other]) => other !== machine)
    return others.map(([, { pod, directory }]) => {
      const { records } = directory
      const visible = records.read(keyspace, key)
      const held = records.touchedStaged ? records.copy().safe.get(keyspace)?.get(key)?.record : visible
      return { pod, directory, held }
    })
  }

  #report(kind: string, { pod, definition, key }: Removed, deed: string): void {
    const site = this.#site
    if (site.hasBlindCluster) return site.excuse('blind')
    const what = `${deed} ${key} in ${definition.name}`
    if (site.findings.every((finding) => finding.kind !== kind)) site.pods.note(pod, `! ${what}`)
    site.report({ kind, what: `${pod.name} ${what}` })
  }
}

interface OtherDisk {
  readonly pod: Pod
  readonly directory: VirtualDirectory
  readonly held: StoredRecord | undefined
}

/** A later member can have the id of a removed one, so the layout that added it has to be the same too. */
function isOfMember({ identity, records }: VirtualDirectory, layout: ClusterLayout): boolean {
  const memberIn = (known: ClusterLayout | undefined): Member | undefined =>
    known?.members.find(({ id, removedIn }) => id === identity.replicaId && removedIn === undefined)
  const member = memberIn(layout)
  if (member?.incarnation !== undefined) return member.incarnation === identity.incarnation
  return member !== undefined && member.since === memberIn(readLayout(records.own()))?.since
}

function isStillNeeded(record: StoredRecord): boolean {
  if (record.kind !== 'register') return record.kind === 'dotted' && record.proposal !== undefined
  return record.state.value !== null || record.state.token > 0 || !isSameBallot(record.promised, record.accepted)
}
