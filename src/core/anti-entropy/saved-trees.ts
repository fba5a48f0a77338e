/**
 * The hash trees as one of the replica's own records, written at an orderly stop so that the next start reads no others.
 *
 * For each tree the value has its number and the count of its leaves with records, and then those leaves. The record
 * holds only while no other changes, which `tree-maintenance.ts` sees to.
 */
import type { HashTrees } from '../model/hash-tree/hash-tree.ts'
import type { StoredRecord } from '../model/records/record.ts'

export const SAVED_TREES_KEY = '/trees'

/** Rises with any change of the layout or of the hashes. A record of another format is ignored. */
const FORMAT = 1
const HEAD_BYTES = 8
/** A leaf's number and count have four bytes each, and its hash has eight. */
const LEAF_BYTES = 16

export function recordOfTrees(hashTrees: HashTrees, keyspaces: readonly number[]): StoredRecord {
  const trees = hashTrees.copies().map((copies) => ({ copies, leaves: hashTrees.treeOf(copies).leaves() }))
  const value = new Uint8Array(
    trees.reduce((sum, { leaves }) => sum + HEAD_BYTES + (leaves.length / 3) * LEAF_BYTES, 0),
  )
  const view = new DataView(value.buffer)
  let at = 0
  for (const { copies, leaves } of trees) {
    view.setUint32(at, copies, true)
    view.setUint32(at + 4, leaves.length / 3, true)
    at += HEAD_BYTES
    for (let i = 0; i < leaves.length; i += 3, at += LEAF_BYTES) {
      view.setUint32(at, leaves[i] as number, true)
      view.setFloat64(at + 4, leaves[i + 1] as number, true)
      view.setUint32(at + 12, leaves[i + 2] as number, true)
    }
  }
  return { kind: 'lww', op: FORMAT, at: hashTrees.shapeOf(keyspaces), value }
}

/** Fills empty trees from a record. Returns false, and leaves them empty, if it was made for other trees or keyspaces. */
export function fillTrees(hashTrees: HashTrees, keyspaces: readonly number[], record: StoredRecord): boolean {
  if (record.kind !== 'lww' || record.value === null) return false
  if (record.op !== FORMAT || record.at !== hashTrees.shapeOf(keyspaces)) return false
  const { buffer, byteOffset, length } = record.value
  const view = new DataView(buffer, byteOffset, length)
  for (let at = 0; at < length;) {
    const tree = hashTrees.treeOf(view.getUint32(at, true))
    const end = at + HEAD_BYTES + view.getUint32(at + 4, true) * LEAF_BYTES
    for (at += HEAD_BYTES; at < end; at += LEAF_BYTES) {
      const part = { sum: view.getFloat64(at + 4, true), count: view.getUint32(at + 12, true) }
      tree.fillLeaf(view.getUint32(at, true), part)
    }
  }
  return true
}
