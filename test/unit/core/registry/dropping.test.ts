/** A replica's registry and a dropped keyspace: what is refused from then on, and that its records are erased in the end. */
import { describe, expect, test } from 'vitest'
import { membershipOf } from '../../../../src/core/model/membership/membership.ts'
import {
  definitionFingerprint,
  type KeyspaceDefinition,
} from '../../../../src/core/model/options/keyspace-definition.ts'
import type { Message, Open } from '../../../../src/core/protocol/message.ts'
import type { RecordWrite } from '../../../../src/core/model/records/record.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import { firstLayout } from '../../../../src/core/model/membership/layout.ts'
import { voterMajorityOfAll } from '../../../../src/core/model/membership/voters.ts'
import { DropKeyspace } from '../../../../src/core/registry/drop.ts'
import { ERASER_SCAN, RecordEraser } from '../../../../src/core/registry/record-eraser.ts'
import { droppedIn, Keyspaces, registeredIn } from '../../../../src/core/registry/registered-keyspaces.ts'
import type { Turn } from '../../../../src/core/requests/turn.ts'

const CARTS: KeyspaceDefinition = { name: 'carts', mode: 'ap', n: 3, read: '2', write: '2', conflicts: 'siblings' }
const AGAIN = { ...CARTS, drops: 1 }
const HEAD = { id: 1, round: 0, name: 'carts' } as const
const DROP = { kind: 'drop', ...HEAD, drops: 1 } as const
const NOW = { monoMs: 100, wallMs: 100 }

function registry(): { keyspaces: Keyspaces; step: Step; dropped: KeyspaceDefinition[] } {
  const dropped: KeyspaceDefinition[] = []
  const keyspaces = new Keyspaces({
    index: 0,
    membership: membershipOf(['a', 'b', 'c'].map((id) => ({ id, zone: '' }))),
    keyspacesMax: 2,
    redefined: () => {},
    mayForget: () => false,
    mayRegister: () => true,
    behind: () => {},
    revises: () => {},
    dropped: (definition) => dropped.push(definition),
  })
  return { keyspaces, step: new Step(), dropped }
}

const open = (definition?: KeyspaceDefinition, confirmed = true): Open => {
  return { kind: 'open', ...HEAD, definition, confirmed }
}

describe('registry', () => {
  test('a dropped keyspace: what offers it again is told of the drop, and only a later one is registered', () => {
    const { keyspaces, step, dropped } = registry()
    keyspaces.open(open(CARTS), step)
    const told = { ...HEAD, kind: 'dropped', drops: 1 }
    expect(keyspaces.drop(DROP, step)).toEqual(told)
    expect(dropped).toEqual([CARTS])
    expect(keyspaces.definitionOf(definitionFingerprint(CARTS))).toBeUndefined()
    expect([keyspaces.open(open(), step), keyspaces.open(open(CARTS), step)]).toEqual([told, told])
    expect(keyspaces.open(open(AGAIN), step)).toMatchObject({ kind: 'opened', definition: AGAIN })
    // The same drop again, however late, is not one of the new keyspace.
    keyspaces.drop(DROP, step)
    expect(keyspaces.open(open(CARTS), step)).toMatchObject({ kind: 'opened', definition: AGAIN })
    expect(dropped).toEqual([CARTS])
  })

  test('a keyspace that follows a drop of which the replica has not heard: erases nothing', () => {
    const { keyspaces, step, dropped } = registry()
    keyspaces.open(open(CARTS), step)
    expect(keyspaces.open(open(AGAIN), step)).toMatchObject({ definition: CARTS })
    expect(dropped).toEqual([])
    keyspaces.drop(DROP, step)
    expect(keyspaces.open(open(AGAIN), step)).toMatchObject({ definition: AGAIN })
  })

  test('options after a drop: the name counts as dropped until they are confirmed, as on a replica without them', () => {
    const { keyspaces, step } = registry()
    keyspaces.drop(DROP, step)
    keyspaces.open(open(AGAIN, false), step)
    expect(keyspaces.dropped).toEqual([{ name: 'carts', drops: 1 }])
    keyspaces.open(open(AGAIN), step)
    expect(keyspaces.dropped).toEqual([])
  })

  test('a drop is told to the others once, and to the coordinator beside it', () => {
    const { keyspaces, step } = registry()
    keyspaces.open(open(CARTS), step)
    step.clear()
    for (let i = 0; i < 2; i++) keyspaces.drop(DROP, step)
    expect(step.messages.map(({ kind }, i) => [step.to[i], kind])).toEqual([
      [1, 'drop'],
      [2, 'drop'],
      [0, 'dropped'],
    ])
  })

  test('what is stored: makes the same registry after a start, and a dropped name takes no room', () => {
    const before = registry()
    const names = ['x1', 'x2', 'x3']
    for (const name of names) {
      before.keyspaces.open({ ...open({ ...CARTS, name }), name }, before.step)
      before.keyspaces.drop({ ...DROP, name }, before.step)
    }
    before.keyspaces.open(open(AGAIN), before.step)
    const stored = new Map(before.step.writes.map((write) => [write.key, write as RecordWrite]))
    const after = registry()
    for (const write of stored.values()) after.keyspaces.load(write)
    expect(after.keyspaces.dropped).toEqual(names.map((name) => ({ name, drops: 1 })))
    expect(after.keyspaces.all()).toEqual([{ definition: AGAIN, confirmed: true }])
    expect(after.keyspaces.open(open(CARTS), after.step)).toMatchObject({ definition: AGAIN })
    const [marker, definition] = ['x1', 'carts'].map((key) => stored.get(key) as RecordWrite) as [
      RecordWrite,
      RecordWrite,
    ]
    expect([registeredIn(marker), droppedIn(marker)]).toEqual([undefined, { name: 'x1', drops: 1 }])
    expect(droppedIn(definition)).toBeUndefined()
  })
})

describe('the call that drops', () => {
  /** With three replicas, of which these know drops. What it has sent is in `asked`, and its end in `ended`. */
  function begun({ usable = 7 } = {}): { call: DropKeyspace; turn: Turn; asked: string[]; ended: unknown[] } {
    const list = { partition: -1, replicas: [0, 1, 2], zones: ['', '', ''], fallbacks: [] }
    const [asked, ended]: [string[], unknown[]] = [[], []]
    const turn = {
      view: { order: [0, 1, 2].filter((position) => usable & (1 << position)), names: ['a', 'b', 'c'] },
      result: undefined,
      expects: () => false,
      sendToMembers: (members: bigint, message: Message) => {
        asked.push(`${members} ${message.kind} ${'drops' in message ? message.drops : ''}`.trim())
      },
      end: (result: unknown) => ended.push(result),
    } as unknown as Turn
    const majority = voterMajorityOfAll(firstLayout(['a', 'b', 'c'].map((id) => ({ id, zone: '' }))))
    const call = new DropKeyspace({ name: 'carts', list, majority, times: { nowMs: 0, timeoutMs: 5_000 } })
    call.begin(turn)
    return { call, turn, asked, ended }
  }

  const opened = (drops: number, round = 0) => {
    return { kind: 'opened', id: 1, round, definition: { ...CARTS, drops }, confirmed: true } as const
  }

  test('after a majority has told what there is, all are told; it ends with all that can be reached', () => {
    const { call, turn, asked, ended } = begun()
    call.receive(0, { ...HEAD, kind: 'dropped', drops: 2 }, turn)
    expect(asked).toEqual(['7 open'])
    call.receive(1, opened(2), turn)
    expect(asked).toEqual(['7 open', '7 drop 3'])
    for (const position of [0, 1]) call.receive(position, { ...HEAD, round: 1, kind: 'dropped', drops: 3 }, turn)
    expect(ended).toEqual([])
    call.lost(2, turn)
    expect(ended).toEqual([{ kind: 'drop', isDropped: true, waiting: [2] }])
  })

  test('a replica that can be reached and is slow: is waited for a second, and only then reported', () => {
    const { call, turn, ended } = begun()
    for (const position of [0, 1]) call.receive(position, opened(0), turn)
    for (const position of [0, 1]) call.receive(position, { ...HEAD, round: 1, kind: 'dropped', drops: 1 }, turn)
    call.hedge(Object.assign(turn, { monoMs: 999 }))
    expect(ended).toEqual([])
    call.hedge(Object.assign(turn, { monoMs: 1_000 }))
    expect(ended).toEqual([{ kind: 'drop', isDropped: true, waiting: [2] }])
  })

  test('too few replicas, and a name that was dropped too often: nothing is dropped', () => {
    const limit = begun()
    for (const position of [0, 1]) limit.call.receive(position, opened(65_535), limit.turn)
    const ends = [begun({ usable: 1 }), limit].map(({ ended }) => ended[0])
    expect(ends).toMatchObject([
      { code: 'QUORATE_UNAVAILABLE', outcome: 'none' },
      { code: 'QUORATE_LIMIT', outcome: 'none' },
    ])
    expect(limit.asked).toEqual(['7 open'])
  })
})

describe('record eraser', () => {
  const KEYSPACE = definitionFingerprint(CARTS)
  const record = { kind: 'lww', op: 1, at: 1, value: null } as const

  function eraser(): { subject: RecordEraser; step: Step; done: number[]; erased: string[] } {
    const [done, erased]: [number[], string[]] = [[], []]
    const subject = new RecordEraser({
      erase: (records) => void erased.push(...records.map(({ key }) => key)),
      eraseDamaged: ({ key }) => erased.push(`${key}, damaged`),
      erased: (keyspace) => done.push(keyspace),
    })
    return { subject, step: new Step(), done, erased }
  }

  /** The id of the page that it has asked for. */
  function asked(subject: RecordEraser, step: Step, monoMs: number): number | undefined {
    step.scans.length = 0
    subject.tick({ ...NOW, monoMs }, step)
    const [scan] = step.scans
    if (scan !== undefined) expect([scan.to, scan.request.keyspace]).toEqual([ERASER_SCAN, KEYSPACE])
    return scan?.request.id
  }

  test('page after page, also of records that cannot be read, and after one that could not be had', () => {
    const { subject, step, done, erased } = eraser()
    subject.add(KEYSPACE, CARTS, step)
    expect([subject.names, subject.isErasing(KEYSPACE), subject.isErasing(1)]).toEqual([['carts'], true, false])
    const first = asked(subject, step, 100) as number
    expect(asked(subject, step, 100)).toBeUndefined()
    subject.paged(first, { entries: [{ keyspace: KEYSPACE, key: 'a', record }], done: false }, NOW, step)
    const second = asked(subject, step, 1_000) as number
    subject.paged(second, undefined, { ...NOW, monoMs: 1_000 }, step)
    expect(asked(subject, step, 1_001)).toBeUndefined()
    const again = asked(subject, step, 60_000) as number
    subject.paged(again, { entries: [], damaged: ['b'], done: true }, NOW, step)
    expect([erased, done, subject.names]).toEqual([['a', 'b, damaged'], [KEYSPACE], []])
    expect(asked(subject, step, 90_000)).toBeUndefined()
  })

  test('a restart in between: it goes on, unless the drop itself was lost', () => {
    const before = eraser()
    before.subject.add(KEYSPACE, CARTS, before.step)
    const [write] = before.step.writes as RecordWrite[]
    const [after, undone] = [eraser(), eraser()]
    for (const { subject } of [after, undone]) expect(subject.load(write as RecordWrite)).toBe(true)
    after.subject.loaded(new Map())
    undone.subject.loaded(new Map([[KEYSPACE, CARTS]]))
    expect([after.subject.names, undone.subject.names]).toEqual([['carts'], []])
    expect(asked(after.subject, after.step, 100)).toBeDefined()
  })
})
