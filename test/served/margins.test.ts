/** The margins of a process follow the members. */
import { expect, test } from 'vitest'
import { connect, startLocalCluster } from '../../src/index.ts'
import { runVirtual } from '../../src/tools/virtual/world.ts'

test('a local level: has no margins once the last replica of the zone has left', () =>
  runVirtual({ seed: 1 }, async () => {
    const cluster = await startLocalCluster({ replicas: 3, zones: ['eu', 'us', 'as'] })
    const client = await connect({ replicas: { a: cluster.urls['a'] as string }, zone: 'as' })
    await client.map('flags', { read: 'local-one', write: 'all' }).set('sale', true)
    expect(client.health().keyspaces[0]?.margins?.read).toBe(0)
    await client.removeMember('c')
    expect(client.health().keyspaces).toMatchObject([{ margins: undefined }])
  }))
