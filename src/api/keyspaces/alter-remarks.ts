/** What a change of a keyspace's options says beside its result: what it gives up, or what serves while it is refused. */
import {
  keyspaceByZone,
  survivalLost,
  survivalOf,
  type FrozenCluster,
  type Survival,
} from '../../core/advice/survival.ts'
import { QuorateError, restated } from '../../core/base/errors.ts'
import { isCount } from '../../core/model/options/copies.ts'
import { optionsFingerprint, type KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { alterCommandText, handleOptionsText } from '../../core/model/options/ways-to-tune.ts'
import type { Level, Levels } from '../../core/model/quorum/level.ts'

/** `undefined` if some zone cannot form the quorums. */
export function survivalIfFormed(definition: KeyspaceDefinition, cluster: FrozenCluster): Survival | undefined {
  try {
    return survivalOf(keyspaceByZone(definition, cluster), cluster.membership)
  } catch (error) {
    if (error instanceof QuorateError) return undefined
    throw error
  }
}

interface Change {
  readonly before: KeyspaceDefinition
  readonly wanted: KeyspaceDefinition
  readonly survived: Survival | undefined
  readonly survives: Survival | undefined
}

/** The warning for a change after which the keyspace survives less. */
export function lowerSurvival({ before, wanted, survived, survives }: Change): string | undefined {
  const lost = survived === undefined || survives === undefined ? [] : survivalLost(survived, survives)
  const wasSloppy = before.sloppy === true
  const sloppy = wasSloppy === (wanted.sloppy === true) ? undefined : wasSloppy
  if (sloppy === true) lost.push('fallback replicas no longer take writes')
  if (lost.length === 0) return undefined
  const { name, mode, n, read, write } = before
  const quorums = mode === 'cp' ? { phase1: read, phase2: write } : { read, write }
  const back = alterCommandText(name, { n: n === wanted.n ? undefined : n, ...quorums, sloppy })
  return `keyspace ${name} survives less than before: ${lost.join(', and ')}. A change of the quorums needs all replicas, so to go back, run this before one fails: ${back}`
}

/** The warning for a change that follows another one, since a keyspace remembers only the options from before its last change. */
export function outdatedOptions(before: KeyspaceDefinition, after: KeyspaceDefinition): string | undefined {
  const former = before.revised?.former
  if (former === undefined || former === after.revised?.former || former === optionsFingerprint(after)) return undefined
  return (
    `keyspace ${after.name} was altered before. A program whose handle still names the options from before that change works until ` +
    'it restarts, and then does not become ready. Leave those options out of the handle, or name the present ones'
  )
}

/**
 * Adds to the error of a change that could not reach all replicas.
 *
 * @param serving lowers levels to those that can be served now
 */
export function withLevelsThatServe(
  error: unknown,
  { mode, read, write }: KeyspaceDefinition,
  serving: (wanted: Levels) => Levels | undefined,
): unknown {
  const isOutage =
    error instanceof QuorateError && (error.code === 'QUORATE_UNAVAILABLE' || error.code === 'QUORATE_TIMEOUT')
  const levels = isOutage && mode === 'ap' ? serving({ read: levelOf(read), write: levelOf(write) }) : undefined
  if (!isOutage || levels === undefined) return error
  const message =
    `${error.message}. Until all replicas are back, a handle with ${handleOptionsText(levels)} is served. ` +
    "Below the map's own quorums, a write is on fewer disks, a read can miss acknowledged writes, and an update can lose a change."
  return restated(error, { message })
}

function levelOf(quorum: string): Level {
  return isCount(quorum) ? Number(quorum) : quorum
}
