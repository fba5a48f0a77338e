/**
 * The other half of Served: a call that succeeds has had the quorum of its level. A write is held against what the disks had when it
 * was acknowledged, and a read against the disks of earlier writes and the replicas in its receipt.
 *
 * The judge takes from the store only where a key is placed. It leaves out the calls during which that has changed.
 */
import type { ClusterLayout } from '../../src/core/model/membership/layout.ts'
import { partsOf, placementOf } from '../../src/core/model/membership/placement.ts'
import { publicName } from '../../src/core/model/membership/places.ts'
import type { KeyspaceDefinition } from '../../src/index.ts'
import { zoneOf, type Pod } from './platform/pods.ts'
import { textOf, type Operation } from './history.ts'
import { memoryOf } from './ledger.ts'
import { EXPRESSIONS, isMet, levelOf, namesAbsent, type Copy } from './levels.ts'
import { namedLevel, type MapPlan } from './plan.ts'
import type { Caller, Site } from './site.ts'

interface Judged {
  readonly caller: Caller
  readonly operation: Operation
  readonly layout: ClusterLayout
}

export class AcknowledgedLaw {
  readonly #site: Site
  readonly #definitions: ReadonlyMap<string, KeyspaceDefinition>
  /** The first write of each key, with the members that had it then; `undefined` once the key has a second write. */
  readonly #firstWrites = new Map<
    string,
    { readonly write: Operation; onDisks?: Judged & { members: number[] } } | undefined
  >()

  constructor(site: Site, definitions: ReadonlyMap<string, KeyspaceDefinition>) {
    this.#site = site
    this.#definitions = definitions
  }

  /** Returns the function to call once the operation has succeeded, and the ledger knows. */
  begin(caller: Caller, operation: Operation): () => void {
    const { key, value } = operation
    const { layout } = caller.store.memberChanges
    if (value !== undefined) this.#firstWrites.set(key, this.#firstWrites.has(key) ? undefined : { write: operation })
    const podsBefore = this.#podsOf(layout)
    const earlier = this.#firstWrites.get(key)?.onDisks
    return () => {
      if (caller.store.memberChanges.layout !== layout || this.#site.hasBlindCluster) return
      const judged = { caller, operation, layout }
      if (value === undefined) this.#judgeRead(judged, this.#firstWrites.get(key) && earlier)
      else if (value !== null) this.#judgeWrite(judged, podsBefore)
    }
  }

  /** By member: the process that runs it. */
  #podsOf(layout: ClusterLayout): readonly (Pod | undefined)[] {
    const open = this.#site.pods.all.filter(({ node }) => node?.wiring.replica !== undefined)
    return layout.members.map(({ id }) => {
      const pods = open.filter(({ node }) => node?.wiring.id === id)
      return pods.length === 1 ? pods[0] : undefined
    })
  }

  /** A later write may take the place of an earlier one on a disk, so only the first write of a key is judged. */
  #judgeWrite(judged: Judged, podsBefore: readonly (Pod | undefined)[]): void {
    const { operation, layout } = judged
    const first = this.#firstWrites.get(operation.key)
    const map = this.#site.plan.maps[operation.map] as MapPlan
    const usesFallbacks = map.sloppy === true && (namedLevel(map, operation, 'write') ?? 'any') === 'any'
    if (first?.write !== operation || usesFallbacks || map.leader === true) return
    const places = this.#site.ledger.places().filter(({ has, isSetAside }) => !isSetAside && has(operation) === true)
    const pods = this.#podsOf(layout)
    const has = (pod: Pod | undefined): boolean =>
      pod !== undefined && places.some(({ disk }) => disk === pod.machine.name || disk === memoryOf(pod))
    const members = [...pods.keys()].filter((member) => has(pods[member]))
    first.onDisks = { ...judged, members }
    // A process that starts or ends meanwhile may have stored the write, and so may one whose store has not opened yet.
    const isOpening = this.#site.pods.all.some(({ isRunning, node }) => isRunning && node === undefined)
    const mayHave = (member: number): boolean =>
      members.includes(member) ||
      pods[member] !== podsBefore[member] ||
      (pods[member] === undefined && (isOpening || places.length > members.length))
    if (this.#meets(judged, 'write', mayHave)) return
    const disks = members.map((member) => layout.members[member]?.id).join(' ')
    this.#report(judged, 'write', `is acknowledged while only the disks of [${disks}] have it`)
  }

  #judgeRead(judged: Judged, earlier: (Judged & { readonly members: readonly number[] }) | undefined): void {
    const { operation, layout } = judged
    const { seen, answered, kind } = operation
    if (this.#site.plan.maps[operation.map]?.mode === 'cp' || kind === 'bounded get') return
    const hasAnswered = (member: number): boolean =>
      answered?.includes(publicName(layout.members[member] ?? { id: '' })) !== false
    if (answered !== undefined && !this.#meets(judged, 'read', hasAnswered))
      this.#report(judged, 'read', `succeeds with the answers of only [${answered.join(' ')}]`)
    const isComparable = earlier?.layout.number === layout.number && this.#site.harmedDisks === 0
    if (!isComparable || seen?.length !== 0 || this.#site.pods.all.some(({ release }) => release.isDiskless)) return
    if (this.#meets(judged, 'read', (member) => !earlier.members.includes(member))) return
    if (this.#site.hasWrongClocks && this.#site.plan.maps[operation.map]?.conflicts === 'lww')
      this.#site.excuse('clock')
    else this.#report(judged, 'read', `misses ${textOf(earlier.operation)}, which one disk of each such quorum has`)
  }

  /** Whether these members are the quorum of a call, in each list of its key. True if that cannot be told. */
  #meets({ caller, operation, layout }: Judged, side: 'read' | 'write', isAmong: (member: number) => boolean): boolean {
    const { setting, maps } = this.#site.plan
    const [map, definition] = [maps[operation.map] as MapPlan, this.#definitions.get(operation.map)]
    if (definition === undefined) return true
    const asked = { ...operation, side, zone: setting.hasZones === true ? zoneOf(caller.slot) : '' }
    const counted = String(map.write) in EXPRESSIONS ? { ...map, n: definition.n } : map
    const parts = partsOf(placementOf(definition, { layout }).listOf(operation.key))
    const verdicts = parts.map(({ replicas, zones }) => {
      const copies = replicas.map((member, at): Copy => ({
        id: publicName(layout.members[member] ?? { id: '' }),
        zone: zones[at],
        isUp: isAmong(member),
      }))
      // Names pass to successors in a move, and a quorum that names an absent replica means all others.
      const isNamed = /\b[a-z]\b/.test(String(levelOf(map, operation, side)))
      return (isNamed && parts.length > 1) || namesAbsent(map, { ...operation, level: undefined }, copies)
        ? undefined
        : isMet(counted, asked, copies)
    })
    return verdicts.every((met) => met !== false)
  }

  #report({ operation }: Judged, side: 'read' | 'write', what: string): void {
    const level = levelOf(this.#site.plan.maps[operation.map] as MapPlan, operation, side)
    this.#site.report({ kind: 'served/level', what: `${textOf(operation)} needs ${level}, and ${what}` })
  }
}
