/**
 * The state of a process's folder, and what the process does with it. README.md has the picture.
 *
 * `Slot` is the stored form, whose flags all releases read. Only this file makes a state of them: all other code asks `folderOf`,
 * and makes its changes with the functions below it.
 */
import type { ClusterLayout } from '../model/membership/layout.ts'
import type { Urls } from './sighting.ts'

/** The replica that a process is, as it is stored beside the data. */
export interface Slot {
  readonly id: string
  /** The bootstrap number of its cluster. */
  readonly bootstrapNumber: number
  /** The number of initial members. */
  readonly size: number
  /** The name of the process. It differs from the id if the process has replaced another. */
  readonly processName: string
  /** The last known addresses of the other replicas. */
  readonly peers: Urls
  /** The number of the layout in which it was chosen. Earlier releases omit it. */
  readonly chosenIn?: number
  /** True if the replica has restarted as the only holder, so that no peer could tell whether its data was an older copy. */
  readonly hasServedAlone?: boolean

  /** Whether calls may have relied on the data. */
  readonly isSettled: boolean
  /** Whether the data has so far only been used without discovery. */
  readonly isLocal?: boolean
  /** Whether the slot has been given up. */
  readonly isOut?: boolean
  /** True if the members have given receipts for all its records. */
  readonly isHandedOver?: boolean
  /** True if the replica's directory was missing at a start, although calls may have relied on it. */
  readonly hasLostData?: boolean
}

/**
 * - `new`: it has no slot.
 * - `local`: its store has only been opened without discovery.
 * - `arriving`: its process has begun to found or join a cluster. No call has relied on its data.
 * - `replacing`: likewise, in the slot of a process that has gone.
 * - `member`: calls may have relied on its data.
 * - `resting`: it is a member that has stopped in good order, after the others had got all its writes.
 * - `emptied`: it is a member whose data was missing at a start. It stays so while it has this slot, also once it has recovered.
 * - `out`: the members have removed or replaced it, and may lack some of its records.
 * - `handed-over`: they have removed or replaced it, and have all its records.
 * - `disowned`: it was local, and the cluster that it has met has no place for its data.
 */
export type FolderState =
  | 'new'
  | 'local'
  | 'arriving'
  | 'replacing'
  | 'member'
  | 'resting'
  | 'emptied'
  | 'out'
  | 'handed-over'
  | 'disowned'

export interface Folder {
  readonly state: FolderState
  /**
   * What a process does that finds it.
   *
   * - `search`: it joins a cluster, or creates one if there is none.
   * - `return`: it starts the replica of the slot, unless the cluster has given that slot to another process (slot-choice.ts).
   * - `abandon`: it gives the slot up, since the members may have chosen another successor. Then it looks at the folder again.
   * - `rejoin`: it waits for a cluster, sets the data aside, and joins without it. It creates none, which would lack the keys.
   */
  readonly atStart: 'search' | 'return' | 'abandon' | 'rejoin'
  /**
   * Whose writes the data has.
   *
   * - `none`: no call has relied on it.
   * - `local`: those of a store without discovery. A cluster does not take them, since a copy of this folder may have started it.
   * - `cluster`: those of its cluster. If the slot is given up, the records are offered to the members.
   * - `shared`: likewise, but the members had all of them.
   */
  readonly writes: 'none' | 'local' | 'cluster' | 'shared'
}

const FOLDERS: { readonly [State in FolderState]: Folder & { readonly state: State } } = {
  new: { state: 'new', atStart: 'search', writes: 'none' },
  local: { state: 'local', atStart: 'return', writes: 'local' },
  arriving: { state: 'arriving', atStart: 'return', writes: 'none' },
  replacing: { state: 'replacing', atStart: 'abandon', writes: 'none' },
  member: { state: 'member', atStart: 'return', writes: 'cluster' },
  resting: { state: 'resting', atStart: 'return', writes: 'shared' },
  emptied: { state: 'emptied', atStart: 'return', writes: 'cluster' },
  out: { state: 'out', atStart: 'rejoin', writes: 'cluster' },
  'handed-over': { state: 'handed-over', atStart: 'rejoin', writes: 'shared' },
  disowned: { state: 'disowned', atStart: 'rejoin', writes: 'local' },
}

/**
 * @param isSynced whether the others have all writes of the data's last run. Only a process that gives the slot up needs to know,
 *   and has to open the data to tell.
 */
export function folderOf(slot: Slot | undefined, isSynced = false): Folder {
  return FOLDERS[stateOf(slot, isSynced)]
}

function stateOf(slot: Slot | undefined, isSynced: boolean): FolderState {
  if (slot === undefined) return 'new'
  if (slot.isLocal === true) return slot.isOut === true ? 'disowned' : 'local'
  if (slot.isOut === true) return slot.isHandedOver === true || isSynced ? 'handed-over' : 'out'
  if (isSynced) return 'resting'
  if (!slot.isSettled) return slot.processName === slot.id ? 'arriving' : 'replacing'
  return slot.hasLostData === true ? 'emptied' : 'member'
}

/** The slot of a store that is opened without discovery in a new folder. */
export function localSlot(bootstrapNumber: number): Slot {
  return { size: 1, id: 'a', processName: 'a', bootstrapNumber, peers: {}, isSettled: true, isLocal: true }
}

/** The slot of a process that founds a cluster, joins one, or replaces a member. */
export function claimedSlot(
  place: Pick<Slot, 'id' | 'bootstrapNumber' | 'size' | 'processName' | 'peers' | 'chosenIn'>,
): Slot {
  return { ...place, isSettled: false }
}

/** The replica has reached a majority, so calls may rely on its data from now on. */
export function settled(slot: Slot): Slot {
  return { ...slot, isSettled: true }
}

/** The replica starts with discovery, so a local folder becomes a member. */
export function returned(held: Slot, peers: Urls): Slot {
  const { isLocal: _, ...slot } = held
  return { ...slot, peers }
}

/** The replica has restarted as the only holder. */
export function servedAlone(slot: Slot): Slot {
  return { ...slot, hasServedAlone: true }
}

/** The directory of the replica is missing. Returns the same slot if no cluster has relied on it. */
export function withoutData(slot: Slot): Slot {
  const { atStart, writes } = folderOf(slot)
  return atStart === 'return' && writes === 'cluster' ? { ...slot, hasLostData: true } : slot
}

/** The members have removed or replaced the replica, or the process gives its slot up. */
export function givenUpSlot(slot: Slot): Slot {
  return { ...slot, isSettled: true, isOut: true }
}

/** The replica has left in good order. */
export function vacated(slot: Slot, { isHandedOver }: { readonly isHandedOver: boolean }): Slot {
  return { ...givenUpSlot(slot), isHandedOver }
}

/**
 * Whether this is the founders' layout, although the fleet may have changed since. A process assumes that layout while no member
 * answers. A founder without its data could be a majority there, and so could a later process with a founder's id.
 */
export function predatesSlot(layout: ClusterLayout, slot: Slot): boolean {
  return layout.number === 0 && ((slot.chosenIn ?? 0) > 0 || folderOf(slot).state === 'emptied')
}
