/**
 * The parts of a simulated host, which its process also uses.
 */
import type { Random } from '../../../core/base/random.ts'
import type { ResolvedCore, ResolvedKeyspace } from '../../../core/model/options/options.ts'
import type { Membership } from '../../../core/model/membership/membership.ts'
import type { ProcessReplacement } from '../../../core/model/membership/process-replacements.ts'
import type { Breakage } from './breakage.ts'
import type { NodeClock } from './clocks.ts'
import type { SimDisk } from './disk.ts'
import type { Network } from './network.ts'
import type { AddressBook } from './address-book.ts'
import type { Simulator } from './simulator.ts'

export interface HostConfig {
  readonly index: number
  /** Its network address: the index, unless it is the successor of a replica's earlier process. */
  readonly address: number
  readonly addressBook: AddressBook
  /** The replacements that it knew at its start. The last one made it a replica. */
  readonly replacements: readonly ProcessReplacement[]
  /** Whether its process waits until its replica is added. */
  readonly isAdded: boolean
  readonly name: string
  readonly zone: string
  readonly simulator: Simulator
  readonly network: Network
  /** The founding members. */
  readonly membership: Membership
  readonly options: ResolvedCore
  readonly random: Random
  readonly clock: NodeClock
  /** `undefined` for a client. */
  readonly disk: SimDisk | undefined
  readonly flushMs: number
  /** How the process waits for the disk (process.ts). */
  readonly joinsEffects: boolean
  /** The keyspace to open. */
  readonly keyspace: ResolvedKeyspace
  /** Whether it opens the keyspace without options, and so adopts the registered ones. */
  readonly adopts: boolean
  /** Whether its options change during the run. A process with outdated ones then adopts the registered ones. */
  readonly isAltered?: boolean
  readonly breakage: Breakage | undefined
}
