/** Maps with few copies and weak levels, which an upgrade test writes between its steps and reads at its end. */
import assert from 'node:assert/strict'
import type { MapOptions, Store } from '../../../src/index.ts'

const SETTINGS: Readonly<Record<string, MapOptions<number>>> = {
  'one-copy': { n: 1 },
  'one-register': { n: 1, mode: 'cp' },
  'two-copies': { n: 2, r: 1, w: 1 },
  'two-sloppy': { n: 2, r: 1, w: 1, sloppy: true, conflicts: 'lww' },
  'three-copies': { n: 3, r: 1, w: 1 },
}
const KEYS_IN_STEP = 30

export class SettingsLoad {
  readonly #written: string[] = []
  readonly #expected = new Map<string, number>()

  /** Writes new keys to each map at its own level, and deletes one key of the step before. */
  async step(store: Store): Promise<void> {
    const deleted = this.#written.at(-1)
    const entries = Array.from({ length: KEYS_IN_STEP }, (_, at) => [`key-${this.#written.length + at}`, at] as const)
    for (const [name, options] of Object.entries(SETTINGS)) {
      const map = store.map<number>(name, options)
      await map.setMany(entries)
      if (deleted !== undefined) await map.delete(deleted)
    }
    if (deleted !== undefined) this.#expected.delete(deleted)
    for (const [key, value] of entries) {
      this.#written.push(key)
      this.#expected.set(key, value)
    }
  }

  /** A write at level `one` is only promised to a read of all copies. */
  async expectKept(store: Store): Promise<void> {
    for (const [name, { mode }] of Object.entries(SETTINGS)) {
      const found = await store.map<number>(name).getMany(this.#written, mode === 'cp' ? {} : { level: 'all' })
      assert.deepEqual({ [name]: new Map(found) }, { [name]: this.#expected })
    }
  }
}
