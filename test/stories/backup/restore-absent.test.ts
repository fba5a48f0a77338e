/** A restore tells deleted keys from lost ones where it can, and otherwise counts them and lets the operator choose. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, expect, test } from 'vitest'
import { recoverCommand } from '../../../src/cli/operate/recover.ts'
import type { Command } from '../../../src/cli/terminal/command.ts'
import { backupCommand } from '../../../src/cli/transfer/backup.ts'
import { restoreCommand } from '../../../src/cli/transfer/restore.ts'
import { openNode, type Node } from '../../../src/index.ts'
import { fileOf } from '../../support/transfer-files.ts'
import { runCommand } from '../../support/run-command.ts'
import { until } from '../../support/patience.ts'
import { freePorts } from '../../support/ports.ts'
import { closeAll, isWhole, open } from '../../support/growing-cluster.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

afterEach(closeAll)

const IDS = 'abcdef'
const TIMES = { heartbeatMs: 500, leaseMsMax: 2_000, horizonMs: 8_000, hintAgeMsMax: 2_000, timeoutMs: 2_000 }
const PATIENT = { timeoutMs: 60_000 }
const MAPS = { siblings: {}, lww: { conflicts: 'lww' }, cp: { mode: 'cp' }, led: { mode: 'cp', leader: true } } as const
const NAMES = [...Object.keys(MAPS), 'counter']
const KEYS = Array.from({ length: 60 }, (_, at) => `k${at}`)
const DELETED = KEYS.slice(0, 4)
const inEach = (keys: readonly string[]): string[] => NAMES.flatMap((name) => keys.map((key) => `${name}/${key}`))

/** A cluster in memory that gets its keys while `a` is alone, so that all their dots are of `a`. */
class Story {
  readonly #nodes = new Map<string, Node>()
  #ports: readonly number[] = []
  #first = 'a'
  file = fileOf('', '.backup')

  static async of(ids: string): Promise<Story> {
    const story = new Story()
    story.#ports = await freePorts(IDS.length)
    await story.#start('a', {})
    await story.write(KEYS)
    await story.moveTo(ids)
    return story
  }

  get store(): Node {
    return this.#nodes.get(this.#first) as Node
  }

  get setting(): { readonly urls: Record<string, string> } {
    return { urls: { [this.#first]: this.#url } }
  }

  get #url(): string {
    return `ws://127.0.0.1:${this.#ports[IDS.indexOf(this.#first)]}`
  }

  #map(name: string) {
    return name === 'counter' ? this.store.map(name, { type: 'counter' }) : this.store.map<number>(name)
  }

  async #start(id: string, more: { readonly join?: string }): Promise<void> {
    const listen = { port: this.#ports[IDS.indexOf(id)] as number }
    const node = await openNode({ id, listen, onFatal: () => {}, ...TIMES, ...more })
    open.add(node)
    this.#nodes.set(id, node)
  }

  async write(keys: readonly string[]): Promise<void> {
    for (const key of keys) {
      for (const [name, options] of Object.entries(MAPS)) await this.store.map(name, options).set(key, 1, PATIENT)
      await this.store.map('counter', { type: 'counter' }).add(key)
    }
  }

  async moveTo(ids: string): Promise<void> {
    for (const id of ids) if (!this.#nodes.has(id)) await this.#start(id, { join: this.#url })
    this.#first = ids[0] as string
    await this.store.setMembers(ids.split(''), PATIENT)
    await sleep(5_000)
  }

  async delete(keys: readonly string[]): Promise<void> {
    for (const name of NAMES) for (const key of keys) await this.#map(name).delete(key, PATIENT)
  }

  async deleteAndCollect(keys: readonly string[]): Promise<void> {
    await this.delete(keys)
    await sleep(4 * TIMES.horizonMs)
  }

  async stop(ids: string): Promise<void> {
    await Promise.all(ids.split('').map((id) => (this.#nodes.get(id) as Node).close()))
    await sleep(3_000)
  }

  async loseDisk(id: string): Promise<void> {
    await this.stop(id)
    await this.#start(id, { join: this.#url })
    await until(() => isWhole(this.#nodes.get(id) as Node))
  }

  /** Loses three of six members, and with them keys of every keyspace that is not kept on the voters. */
  async loseHalf(): Promise<void> {
    await this.stop('def')
    await this.run(recoverCommand, '--confirm', 'd,e,f')
    const lost = (await this.absent()).filter((key) => !inEach(DELETED).includes(key))
    assert.deepEqual(new Set(lost.map((key) => key.split('/')[0])), new Set(NAMES.filter((name) => name !== 'led')))
  }

  async absent(): Promise<string[]> {
    const absent: string[] = []
    for (const name of NAMES) {
      const found = await Promise.all(KEYS.map((key) => this.#map(name).get(key, PATIENT)))
      absent.push(...KEYS.filter((_, at) => found[at] !== 1).map((key) => `${name}/${key}`))
    }
    return absent
  }

  async run(command: Command, ...words: readonly string[]): Promise<string> {
    const { code, stdout, stderr, data } = await runCommand(command, this.setting, [...words, '--timeout', '60000'])
    if (code !== (/either deleted or lost/.test(stderr) ? 1 : 0))
      throw new Error(`exit code ${code}: ${stdout}${stderr}`)
    if (!words.includes('--json')) return stdout + stderr
    return code === 0 ? stdout : JSON.stringify(data)
  }

  backUp(): Promise<string> {
    return this.run(backupCommand, this.file)
  }

  async restore(...words: readonly string[]): Promise<unknown> {
    return JSON.parse(await this.run(restoreCommand, this.file, '--json', ...words))
  }
}

const ALL = inEach(KEYS).length
const GONE = inEach(DELETED).length

test.for(['never', 'before the backup'])(
  'members are lost, and tombstones were collected %s: all keys come back',
  async (when) => {
    const story = await Story.of(IDS)
    if (when !== 'never') await story.write(['early']).then(() => story.deleteAndCollect(['early']))
    await story.backUp()
    await story.loseHalf()
    expect(await story.restore()).toMatchObject({ restored: ALL, deleted: 0 })
    expect(await story.absent()).toEqual([])
  },
)

test.for(['0.5.0', '0.4.0'])(
  'tombstones are collected and nothing is lost, with a file of %s: the keys stay deleted',
  async (release) => {
    const story = await Story.of('abc')
    await story.backUp()
    if (release === '0.4.0')
      story.file = fileOf(
        readFileSync(story.file, 'utf8').replaceAll(/,"(collected":\[.*\]|layout":\d+)/g, ''),
        '.backup',
      )
    await story.deleteAndCollect(DELETED)
    await story.delete(['k59'])
    expect(await story.restore()).toEqual({ restored: ALL - GONE, deleted: GONE, outdated: Object.keys(MAPS).length })
    expect(await story.absent()).toEqual(inEach([...DELETED, 'k59']))
  },
)

test.for<[string, (story: Story) => Promise<unknown>]>([
  ['all members are replaced', (story) => story.moveTo('def')],
  ['a disk is lost', (story) => story.loseDisk('b')],
  ['a member is down', (story) => story.stop('c')],
])('tombstones are collected, and then %s: the keys are counted, and none comes back', async ([, happen]) => {
  const story = await Story.of('abc')
  await story.backUp()
  await story.deleteAndCollect(DELETED)
  await happen(story)
  expect(await story.restore()).toMatchObject({ restored: ALL - GONE, deleted: 0, undecided: GONE })
  expect(await story.absent()).toEqual(inEach(DELETED))
})

test('tombstones are collected, and members are lost: the operator is told, and can have all keys back', async () => {
  const story = await Story.of(IDS)
  await story.backUp()
  await story.deleteAndCollect(DELETED)
  await story.loseHalf()
  const absent = await story.absent()
  const said = await story.run(restoreCommand, story.file)
  await expect(runCommand(restoreCommand, story.setting, [story.file])).resolves.toMatchObject({ code: 1 })
  expect(said).toMatch(new RegExp(`; ${absent.length} were either deleted or lost.*--absent restore`, 's'))
  expect(await story.absent()).toEqual(absent)
  expect(await story.restore('--absent', 'restore')).toMatchObject({ restored: ALL })
  expect(await story.absent()).toEqual([])
})

test('a key is deleted, collected and written again: the saved value does not join the new one', async () => {
  const story = await Story.of('abc')
  await story.backUp()
  await story.deleteAndCollect(DELETED)
  await story.moveTo('def')
  await story.write(DELETED)
  await story.restore()
  expect(await story.absent()).toEqual([])
  expect((await story.store.keyspace('siblings', { mode: 'ap' }).get('k0')).siblings).toHaveLength(1)
})

test('tombstones are collected, and the keyspaces are dropped: all keys come back', async () => {
  const story = await Story.of('abc')
  await story.backUp()
  await story.deleteAndCollect(DELETED)
  for (const name of NAMES) await story.store.dropKeyspace(name)
  await story.write(['later'])
  expect(await story.restore()).toMatchObject({ restored: ALL })
  expect(await story.absent()).toEqual([])
})

test('another cluster that has collected tombstones of the same keyspaces gets all keys', async () => {
  const production = await Story.of('abc')
  await production.backUp()
  const staging = await Story.of('abc')
  await staging.deleteAndCollect(KEYS)
  staging.file = production.file
  expect(await staging.restore()).toEqual({ restored: ALL, deleted: 0, outdated: 0 })
  expect(await staging.absent()).toEqual([])
})
