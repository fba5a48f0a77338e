/** Checkpoints share one batch of LevelDB, whose native memory only a full garbage collection would free. */
import { expect, test, vi } from 'vitest'
import { diskKey, keyOf, keyspacePrefix } from '../../../../src/runtime/storage/disk/level-format.ts'
import { saveChanges } from '../../../../src/runtime/storage/disk/level-save.ts'
import { lww } from '../../../support/contract/storage-model.ts'
import { newDirectory, withDatabase } from './level-directories.ts'

test('two checkpoints: take one batch, and the second repeats nothing of the first', async () => {
  await withDatabase(await newDirectory(), async (database) => {
    const prefix = keyspacePrefix(2)
    const batches = vi.spyOn(database, 'batch')
    await saveChanges(database, [{ prefix, key: 'first', record: lww(1, 'one') }])
    await database.del(diskKey(prefix, 'first'))
    await saveChanges(database, [{ prefix, key: 'second', record: lww(2, 'two') }])
    expect((await database.keys().all()).map(keyOf)).toEqual(['second'])
    expect(batches).toHaveBeenCalledTimes(1)
  })
})
