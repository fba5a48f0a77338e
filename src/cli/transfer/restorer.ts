/**
 * Restores the keys of a backup, and counts what becomes of them.
 *
 * Keys are merged one by one, which would tear transactions. So a keyspace that has had any is first compared with the cluster. It is
 * restored only if all its keys then have the saved state, or one that builds on it.
 */
import {
  keyspaceToRestore,
  type AbsentChoice,
  type BackupKeyspace,
  type Restored,
  type Standing,
} from '../../api/backup/backup.ts'
import { optionsInUse } from '../../api/backup/restore-options.ts'
import type { Client } from '../../api/node/client.ts'
import { shown } from '../../core/base/shape.ts'
import { inEffect } from '../../core/model/membership/placement.ts'
import { optionsFingerprint, type KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import type { Progress } from '../terminal/progress.ts'
import type { Part, SavedKey } from './backup-file.ts'
import { Batches } from './batches.ts'
import { repeated } from './outgoing.ts'
import { Spool } from './spool.ts'

/** A keyspace whose transactions do not fit what the cluster has. */
export interface Clash {
  readonly name: string
  /** A key that has other changes in the cluster. */
  readonly key: string
  /** True if those came while the restore was writing. Otherwise it has written nothing there. */
  readonly isTorn: boolean
}

const COUNTED_AS = {
  same: 'restored',
  followed: 'outdated',
  ahead: 'outdated',
  apart: 'outdated',
  deleted: 'deleted',
  undecided: 'undecided',
} as const

/** Such a key may lack a saved transaction that another key is about to get. */
function isUnsure(standing: Standing): boolean {
  return standing === 'ahead' || standing === 'apart' || standing === 'deleted' || standing === 'undecided'
}

export class Restorer {
  restored = 0
  /** The highest fencing token in the backup. */
  token = 0
  /** Keys that were deleted since the backup, and whose tombstones are collected. */
  deleted = 0
  /** Keys that were left out although they may have been lost. */
  undecided = 0
  /** Of the restored keys, those that have a newer write or delete. */
  outdated = 0
  readonly first: Record<Exclude<Restored, 'restored'>, string> = { outdated: '', deleted: '', undecided: '' }
  /** Keyspaces that have other options here. */
  readonly changed: KeyspaceDefinition[] = []
  readonly clashes: Clash[] = []
  /** Keyspaces with a leader of which the backup does not say that their transactions are whole. */
  readonly unvouched: string[] = []
  readonly #client: Client
  readonly #absent: AbsentChoice
  readonly #progress: Progress
  #keyspace!: BackupKeyspace
  /** What becomes of the keys of that keyspace: they are merged, given to a keyspace that was empty, or kept to be compared. */
  #way: 'merge' | 'fill' | 'compare' = 'merge'
  /** Whether the restore has changed a key there, and a key that another change has reached first. */
  #race: { hasChanged?: true; lost?: SavedKey } = {}
  readonly #spool = new Spool()
  readonly #merges = new Batches<SavedKey>(async (saved) => this.#count(saved, await this.#keyspace.restore(saved)))
  readonly #catchUps = new Batches<SavedKey>(async (saved) => {
    const became = await this.#keyspace.catchUp(saved)
    if (became === 'changed') this.#race.hasChanged = true
    else if (became === 'outdated') this.#race.lost ??= saved
    this.#count(saved, became === 'changed' ? 'restored' : became)
  })

  constructor(client: Client, absent: AbsentChoice, progress: Progress) {
    this.#absent = absent
    this.#client = client
    this.#progress = progress
  }

  async begin({ saved, origin }: Part & { readonly kind: 'keyspace' }): Promise<void> {
    await this.flush()
    const keyspace = (this.#keyspace = await keyspaceToRestore(this.#client, saved, origin, this.#absent))
    const definition = inEffect(keyspace.definition, this.#client.backupAccess.membership.layout)
    if (optionsFingerprint(definition) !== optionsFingerprint(optionsInUse(saved, origin)))
      this.changed.push(definition)
    if (saved.definition.leader !== true || saved.hasTransactions === false) return
    if (saved.hasTransactions === undefined) this.unvouched.push(definition.name)
    if (definition.leader !== true) return
    this.#way = (await repeated(() => keyspace.prepareForTransactions())).isEmpty ? 'fill' : 'compare'
  }

  async add(keys: readonly SavedKey[]): Promise<void> {
    for (const { record } of keys) if (record.kind === 'register') this.token = Math.max(this.token, record.state.token)
    if (this.#way === 'compare') await this.#spool.put(keys)
    else await (this.#way === 'fill' ? this.#catchUps : this.#merges).add(keys)
    this.#progress.show('restored', this.restored)
  }

  /** Finishes the present keyspace. */
  async flush(): Promise<void> {
    if (this.#way === 'compare') await this.#restoreCompared()
    await this.#merges.flush()
    await this.#catchUps.flush()
    await this.close()
    const { hasChanged, lost } = this.#race
    if (hasChanged === true && lost !== undefined) this.#clash(lost, { isTorn: true })
    this.#way = 'merge'
    this.#race = {}
  }

  close(): Promise<void> {
    return this.#spool.close()
  }

  async #restoreCompared(): Promise<void> {
    let [isBehind, count] = [false, 0]
    let unsure: SavedKey | undefined
    for await (const [saved, standing] of this.#standings()) {
      isBehind ||= standing === 'behind'
      if (isUnsure(standing)) unsure = standing === 'apart' ? saved : (unsure ?? saved)
      if (unsure !== undefined && (isBehind || standing === 'apart')) return this.#clash(unsure, { isTorn: false })
      this.#progress.show('compared', ++count)
    }
    for await (const [saved, standing] of this.#standings()) {
      if (isUnsure(standing)) this.#race.lost ??= saved
      if (standing === 'behind') await this.#catchUps.add([saved])
      else if (standing === 'void') await this.#merges.add([saved])
      else this.#count(saved, COUNTED_AS[standing])
      this.#progress.show('restored', this.restored)
    }
  }

  async *#standings(): AsyncGenerator<readonly [SavedKey, Standing]> {
    let last = ''
    for await (const page of this.#spool.pages()) {
      const after = last
      const standings = await repeated(() => this.#keyspace.standingsOf(page, after))
      yield* page.map((saved, at) => [saved, standings[at] as Standing] as const)
      last = page.at(-1)?.key ?? last
    }
  }

  #count({ key }: SavedKey, became: Restored): void {
    if (became === 'restored' || became === 'outdated') this.restored++
    if (became !== 'restored' && this[became]++ === 0)
      this.first[became] = `${shown(key)} in ${this.#keyspace.definition.name}`
  }

  #clash({ key }: SavedKey, { isTorn }: Pick<Clash, 'isTorn'>): void {
    this.clashes.push({ name: this.#keyspace.definition.name, key, isTorn })
  }
}
