/** The store of a folder without discovery. */
import { invalid } from '../../core/base/errors.ts'
import { folderOf, localSlot, predatesSlot, type Slot } from '../../core/fleet/folder-state.ts'
import { initialLayout } from '../../core/fleet/slot-choice.ts'
import { randomId } from '../../runtime/membership/temporary-link.ts'
import { Node } from '../node/node.ts'
import { openNamed } from '../node/open-node.ts'
import { checkLone } from './first-start.ts'
import { planOf, type FleetOptions } from './fleet-options.ts'
import { replicaDirectory, SlotFolder } from './slot-file.ts'

/**
 * Opens the replica in a directory. In an empty directory it bootstraps a cluster that others can join later. A `server` is not
 * used, since no other process has to reach it.
 */
export async function openAlone(given: Partial<FleetOptions> & { readonly dataDir: string }): Promise<Node> {
  const { server: _server, path: _path, dataDir, ...rest } = given
  checkLone(rest)
  const { node, policy, cluster } = planOf({ ...rest, discover: () => [] })
  const folder = new SlotFolder({ dataDir, cluster })
  const held = (await folder.resume()) ?? (await newSlotIn(folder))
  const { id, processName: process, bootstrapNumber, peers, size } = held
  if (folderOf(held).atStart === 'rejoin')
    throw invalid(
      `${dataDir} has handed its keys to other processes: set QUORATE_DISCOVER, or delete it to begin without them`,
    )
  const presence = { zone: '', settings: undefined, isStopping: false, rivals: [] }
  const slot = {
    bootstrapNumber,
    silentMs: policy.silentMs,
    presence: () => presence,
    formerOf: (incarnation: number) => folder.formerOf({ incarnation, bootstrapNumber }),
    noteOlderCopy: folder.noteOlderCopy.bind(folder),
  }
  const named = { ...node, id, process, peers, dataDir: replicaDirectory(dataDir) }
  const layout = initialLayout(size)
  const reported = { layout, urls: {}, predatesSlot: predatesSlot(layout, held) }
  const opened = Node.over(await openNamed(named, { mode: { kind: 'alone', slot }, reported }))
  const holders = opened.members().filter(({ spare, joins }) => spare !== true && joins !== 'copying')
  const serving = holders.filter((holder) => holder.state === 'reachable' && holder.refuses.length === 0)
  if (holders.length === 1 || 2 * serving.length > holders.length) return opened
  await opened.close()
  throw invalid(
    `${dataDir} is one of the ${holders.length} replicas of a fleet: set QUORATE_DISCOVER, and start the others too`,
  )
}

async function newSlotIn(folder: SlotFolder): Promise<Slot> {
  const slot = localSlot(randomId())
  await folder.write(slot)
  return slot
}
