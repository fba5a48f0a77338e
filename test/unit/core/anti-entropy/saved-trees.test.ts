/** Saved hash trees never stay on disk beside a change that they do not cover. */
import { expect, test } from 'vitest'
import { Step } from '../../../../src/core/protocol/step.ts'
import { Cluster, FIRST, SEATS } from '../tombstones/collecting.ts'

test.for(['after the save', 'before the first tick of the next run'] as const)(
  'a write %s: erases the trees first',
  (when) => {
    const cluster = new Cluster().register()
    cluster.act(FIRST, (replica, _, step) => replica.antiEntropy.saveTrees(step))
    if (when !== 'after the save') cluster.restart(FIRST)
    const write = { keyspace: SEATS, key: 'k', record: { kind: 'lww', op: 1, at: 1, value: null } } as const
    const step = new Step()
    cluster.hosts[FIRST]?.replica.changes.change(write, undefined, step)
    expect(step.writes).toEqual([{ keyspace: 0, key: '/trees', record: undefined }, write])
  },
)
