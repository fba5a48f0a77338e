/** A change of a keyspace's options, part by part: its steps, a replica's registry, requests, and the call that makes it. */
import { describe, expect, test } from 'vitest'
import { membershipOf } from '../../../../src/core/model/membership/membership.ts'
import {
  definitionFingerprint,
  definitionText,
  parseDefinition,
  requestFingerprint,
  type KeyspaceDefinition,
} from '../../../../src/core/model/options/keyspace-definition.ts'
import { allNamed } from '../../../../src/core/model/options/named-options.ts'
import type { Message, Open, Read, Revise, Revised } from '../../../../src/core/protocol/message.ts'
import type { RecordWrite } from '../../../../src/core/model/records/record.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import { AlterKeyspace } from '../../../../src/core/registry/alter.ts'
import { findMismatch } from '../../../../src/core/registry/mismatch.ts'
import { Keyspaces, type KeyspacesConfig } from '../../../../src/core/registry/registered-keyspaces.ts'
import { stepAfter } from '../../../../src/core/registry/revision-steps.ts'
import { Keyspace } from '../../../../src/core/requests/keyspace.ts'
import type { Turn } from '../../../../src/core/requests/turn.ts'

const CARTS: KeyspaceDefinition = { name: 'carts', mode: 'ap', n: 3, read: '2', write: '2', conflicts: 'siblings' }
const WANTED = { ...CARTS, read: '1', write: '3' }
const MEMBERSHIP = membershipOf(['a', 'b', 'c'].map((id) => ({ id, zone: '' })))
const HEAD = { id: 1, round: 0, name: 'carts' } as const

/** All definitions of a change, the first one included. */
function stepsOf(from: KeyspaceDefinition, wanted: KeyspaceDefinition): readonly KeyspaceDefinition[] {
  const steps = [from]
  for (;;) {
    const next = stepAfter(steps.at(-1) as KeyspaceDefinition, wanted, true)
    if (next === undefined || next === 'copy') return steps
    steps.push(next)
  }
}

const [, BOTH, CLOSED, DONE] = stepsOf(CARTS, WANTED) as readonly [
  KeyspaceDefinition,
  KeyspaceDefinition,
  KeyspaceDefinition,
  KeyspaceDefinition,
]

describe('steps', () => {
  test('three for each change: the records keep their number, requests have others, and texts come back', () => {
    const all = [...stepsOf(CARTS, WANTED), ...stepsOf(DONE, CARTS).slice(1)]
    expect(all.map(({ read, write, revised }) => [read, write, revised?.before?.read])).toEqual([
      ['2', '2', undefined],
      ['1', '3', '2'],
      ['1', '3', '2'],
      ['1', '3', undefined],
      ['2', '2', '1'],
      ['2', '2', '1'],
      ['2', '2', undefined],
    ])
    expect(new Set(all.map(definitionFingerprint)).size).toBe(1)
    expect(new Set(all.map(requestFingerprint)).size).toBe(all.length)
    for (const definition of all) expect(parseDefinition(definitionText(definition))).toEqual(definition)
  })

  test.for<
    readonly [what: string, before: Partial<KeyspaceDefinition>, after: Partial<KeyspaceDefinition>, copies: boolean]
  >([
    ['fewer replicas for reads', { read: '2', write: '2' }, { read: '1', write: '3' }, true],
    ['more for reads, and fewer for writes', { read: '1', write: '3' }, { read: '2', write: '2' }, false],
    ['more for writes', { read: '2', write: '2' }, { read: '2', write: '3' }, true],
    ['expressions', { read: 'a', write: 'a' }, { read: '2', write: '2' }, true],
    ['flags alone', {}, { sloppy: true }, false],
    ['registers', { mode: 'cp', conflicts: 'registers', read: '1', write: '3' }, { read: '2', write: '2' }, true],
  ])('%s: whether keys are copied', ([, before, after, copies]) => {
    const from = { ...CARTS, ...before }
    const closed = stepsOf(from, { ...from, ...after })[2] as KeyspaceDefinition
    expect(stepAfter(closed, from, false) === 'copy').toBe(copies)
  })

  test('a change that is under way ends first, whatever is wanted', () => {
    const other = { ...CARTS, read: '3', write: '1' }
    expect(stepAfter(BOTH, other, false)).toEqual(CLOSED)
    expect(stepAfter(CLOSED, other, true)).toEqual(DONE)
    expect(stepAfter(DONE, other, true)).toMatchObject({ read: '3', revised: { number: 4, before: { read: '1' } } })
  })

  test('programs can name the present options, and those from before the last change', () => {
    const [last] = stepsOf(DONE, { ...CARTS, read: '3' }).slice(-1) as [KeyspaceDefinition]
    const fitting = (registered: KeyspaceDefinition): readonly boolean[] =>
      [CARTS, WANTED, { ...CARTS, read: '3' }].map((options) => {
        return findMismatch(allNamed(options), registered, MEMBERSHIP.layout) === undefined
      })
    expect(fitting(DONE)).toEqual([true, true, false])
    expect(fitting(last)).toEqual([false, true, true])
  })

  test('texts that are none are refused', () => {
    const text = (fields: unknown): string => JSON.stringify(['carts', 'ap', 3, '2', '2', 'lww', fields])
    const bad = [
      [],
      [1, 2, 3, 4, 0],
      [3, 2, 3, 4, 0, '1', '1'],
      [1, 2, 3, 4, 0, '1', '9'],
      [1, 2, 3, 4, 4, '1', '1'],
      [0, 2, 3, 4, 0],
    ]
    for (const fields of bad) expect(parseDefinition(text(fields))).toBeUndefined()
    expect(parseDefinition(text([1, 2, 3, 4, 0, '1', '3']))).toBeDefined()
  })
})

test('calls in between: need both quorums, and others are strict only if they meet both', () => {
  const owner = { membership: MEMBERSHIP, zone: '', timeoutMs: 100 }
  const keyspace = new Keyspace({ definition: BOTH, repair: undefined, timeoutMs: undefined }, owner)
  const list = keyspace.listOf('k')
  const [read, write] = [keyspace.readChoice(list, undefined), keyspace.writeChoice(list, undefined)]
  expect([read.quorum.met(0b001), read.quorum.met(0b011), read.strict, read.level]).toEqual([
    false,
    true,
    true,
    '1 and 2',
  ])
  expect([write.quorum.met(0b011), write.quorum.met(0b111), write.strict]).toEqual([false, true, true])
  // One replica would do for the new reads, and for writes that had three before.
  expect(keyspace.readChoice(list, 1).strict).toBe(false)
  expect(keyspace.writeChoice(list, 2).strict).toBe(false)
  expect(keyspace.renewed(DONE).readChoice(list, 1).strict).toBe(true)
})

describe('registry', () => {
  function registry(more: Partial<KeyspacesConfig> = {}): { keyspaces: Keyspaces; step: Step } {
    const ignored = (): void => {}
    const told = { redefined: ignored, behind: ignored, dropped: ignored, revises: ignored }
    const hooks = { ...told, mayForget: () => false, mayRegister: () => true }
    const keyspaces = new Keyspaces({ index: 0, membership: MEMBERSHIP, keyspacesMax: 2, ...hooks, ...more })
    return { keyspaces, step: new Step() }
  }
  const open = (definition: KeyspaceDefinition): Open => ({ kind: 'open', ...HEAD, definition, confirmed: true })
  const revise = (attempt: number, definition?: KeyspaceDefinition): Revise => ({
    kind: 'revise',
    ...HEAD,
    attempt,
    definition,
  })

  test('of two attempts the higher one goes on, also after a restart', () => {
    const { keyspaces, step } = registry()
    keyspaces.open(open(CARTS), step)
    expect(keyspaces.revise(revise(5), step)).toMatchObject({ attempt: 5, definition: CARTS })
    expect(keyspaces.revise(revise(4, BOTH), step)).toMatchObject({ attempt: 5, definition: CARTS })
    const again = registry()
    for (const write of step.writes) again.keyspaces.load(write as RecordWrite)
    expect(again.keyspaces.revise(revise(4, BOTH), step)).toMatchObject({ attempt: 5, definition: CARTS })
    expect(again.keyspaces.revise(revise(5, BOTH), step)).toMatchObject({ attempt: 5, definition: BOTH })
    // A late message of the same attempt.
    again.keyspaces.revise(revise(5, CLOSED), step)
    expect(again.keyspaces.revise(revise(5, BOTH), step)).toMatchObject({ definition: CLOSED })
  })

  test('a later step replaces an earlier one, whoever tells it, and never the other way round', () => {
    const { keyspaces, step } = registry()
    for (const definition of [CARTS, CLOSED, BOTH, CARTS]) keyspaces.open(open(definition), step)
    expect(keyspaces.registered('carts')).toEqual(CLOSED)
    expect(keyspaces.definitionOf(definitionFingerprint(CARTS))).toEqual(CLOSED)
  })

  test('a replica that has lost everything registers what it is told; a keyspace that was dropped stays so', () => {
    const { keyspaces, step } = registry()
    expect(keyspaces.revise(revise(1), step)).toMatchObject({ definition: undefined })
    expect(keyspaces.revise(revise(1, BOTH), step)).toMatchObject({ definition: BOTH })
    keyspaces.drop({ kind: 'drop', ...HEAD, drops: 1 }, step)
    expect(keyspaces.revise(revise(2, CLOSED), step)).toMatchObject({ kind: 'dropped', drops: 1 })
  })

  test('the records of another keyspace are out of reach', () => {
    const { keyspaces, step } = registry()
    keyspaces.open(open(CARTS), step)
    const thief = { ...BOTH, name: 'thief' }
    const answer = keyspaces.revise({ ...revise(1, thief), name: 'thief' }, step)
    expect(answer).toEqual({ code: 'bad-definition', detail: 'its records belong to carts' })
  })

  test('requests: those of the present step and the one before are served, and older ones refused', () => {
    const { keyspaces, step } = registry()
    keyspaces.open(open(CARTS), step)
    const records = definitionFingerprint(CARTS)
    const served = (definition: KeyspaceDefinition): unknown => {
      step.clear()
      const read: Read = {
        kind: 'read',
        id: 1,
        round: 0,
        keyspace: requestFingerprint(definition),
        key: 'k',
        digest: false,
      }
      const taken = keyspaces.names.take(read, 7, step)
      return [taken?.keyspace === records, step.messages.map(({ kind }) => kind).join(' ')]
    }
    expect(served(CARTS)).toEqual([true, ''])
    keyspaces.open(open(BOTH), step)
    expect([served(CARTS), served(BOTH)]).toEqual([
      [true, 'opened'],
      [true, ''],
    ])
    expect([keyspaces.names.recordsOf(requestFingerprint(BOTH)), keyspaces.names.recordsOf(records) < 0]).toEqual([
      records,
      true,
    ])
    keyspaces.open(open(CLOSED), step)
    expect([served(CARTS), served(BOTH), served(CLOSED)]).toEqual([
      [false, 'opened refused'],
      [true, 'opened'],
      [true, ''],
    ])
  })
})

describe('the call that changes them', () => {
  /** With three replicas. What it has sent is in `asked`, and its end in `ended`. */
  function begun({ usable = 7 } = {}): {
    call: AlterKeyspace
    turn: Turn
    asked: string[]
    ended: unknown[]
  } {
    const list = { partition: -1, replicas: [0, 1, 2], zones: ['', '', ''], fallbacks: [] }
    const [asked, ended]: [string[], unknown[]] = [[], []]
    const turn = {
      view: { order: [0, 1, 2].filter((position) => usable & (1 << position)), names: ['a', 'b', 'c'], nowMs: 0 },
      result: undefined,
      expects: () => false,
      restartHedgeTimer: () => {},
      hedgeAt: () => asked.push('pause'),
      sendToMembers: (members: bigint, message: Message) => {
        const { definition } = message as Revise
        asked.push(`${members} ${definition?.revised?.number ?? 'ask'}`)
      },
      end: (result: unknown) => ended.push(result),
    } as unknown as Turn
    const times = { nowMs: 0, timeoutMs: 100 }
    const call = new AlterKeyspace({ present: CARTS, wanted: WANTED, isCopied: false, nonce: 9, list, times })
    call.begin(turn)
    return { call, turn, asked, ended }
  }

  test('each step waits for all replicas, and it ends where keys have to be copied', () => {
    const { call, turn, asked, ended } = begun()
    const answer = (definition: KeyspaceDefinition, attempt = 9): void => {
      for (const position of [0, 1, 2]) {
        const revised: Revised = { kind: 'revised', id: 1, round: call.round, attempt, definition }
        const { round } = call
        call.receive(position, revised, turn)
        if (position < 2) expect(call.round).toBe(round)
      }
    }
    for (const definition of [CARTS, BOTH, CLOSED]) answer(definition)
    expect(asked).toEqual(['7 ask', '7 1', '7 2'])
    expect(ended).toEqual([{ kind: 'alter', definition: CLOSED, needsCopy: true }])
  })

  test('one that is behind is brought to the present step, and another process ahead is outbid', () => {
    const { call, turn, asked } = begun()
    const tell = (position: number, definition: KeyspaceDefinition, attempt = 9): void => {
      call.receive(position, { kind: 'revised', id: 1, round: call.round, attempt, definition }, turn)
    }
    tell(0, CARTS)
    tell(1, BOTH)
    tell(2, CARTS)
    expect(asked).toEqual(['7 ask', '7 1'])
    tell(0, BOTH, 2 ** 33)
    expect(asked.at(-1)).toBe('7 ask')
    tell(0, BOTH, 2 ** 40)
    expect(asked.at(-1)).toBe('pause')
    call.hedge(turn)
    expect(asked.at(-1)).toBe('7 ask')
  })

  test('a replica that cannot be reached, and one that is lost: it fails at once', () => {
    const lost = begun()
    lost.call.lost(1, lost.turn)
    const ends = [begun({ usable: 3 }), lost].map(({ ended }) => ended[0])
    expect(ends).toMatchObject([
      { code: 'QUORATE_UNAVAILABLE', outcome: 'none' },
      { code: 'QUORATE_UNAVAILABLE', outcome: 'none' },
    ])
  })
})
