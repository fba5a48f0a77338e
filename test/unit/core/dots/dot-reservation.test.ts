/** Dots that leave before the flush, and the actor that follows a crash: no dot is assigned twice. */
import { describe, expect, test } from 'vitest'
import { ACTORS_USED_MAX } from '../../../../src/core/dots/dot-reservation.ts'
import { readCounter } from '../../../../src/core/model/datatypes/datatype.ts'
import { ACTORS } from '../../../../src/core/model/records/actor.ts'
import { mergeDotted } from '../../../../src/core/model/records/dotted-record.ts'
import { numbersRecord, OWN_KEYSPACE } from '../../../../src/core/model/records/own-records.ts'
import type { DottedRecord } from '../../../../src/core/model/records/record.ts'
import type { Assigned } from '../../../../src/core/protocol/message.ts'
import { UNFLUSHED } from '../../../../src/core/requests/operation-name.ts'
import { CLIENT } from '../host.ts'
import { Bench } from './assigning.ts'

const IDLE_MS = 10_000

describe('a dot leaves before the flush', () => {
  test('only once the reservation is on disk, and its own flush is then reported apart', () => {
    const bench = new Bench()
    expect(['p', 'q'].map((key) => bench.assign(key).isUnflushed)).toEqual([undefined, undefined])
    expect(bench.step.messages).toHaveLength(1)
    bench.flush().assign('r')
    expect(bench.step.messages).toMatchObject([{ kind: 'assigned', isUnflushed: true }, { kind: 'written' }])
    expect(bench.step.writes).toMatchObject([{ key: 'r' }])
  })

  test('not for a client, nor for an operation', () => {
    const bench = new Bench().reserved()
    const answers = [bench.assign('p', {}, CLIENT), bench.assign('q', { id: 5 })]
    expect(answers.map(({ isUnflushed }) => isUnflushed)).toEqual([undefined, undefined])
  })

  test('not over a record that waits for the flush, whose write it would take along', () => {
    const bench = new Bench().reserved()
    expect([bench.add(1).isUnflushed, bench.add(1).isUnflushed]).toEqual([true, undefined])
  })

  test('not without a disk', () => {
    const bench = new Bench((disk) => Object.assign(disk, { durable: false })).reserved()
    expect([bench.assign('k').isUnflushed, bench.crash().assign('k').actor]).toEqual([undefined, bench.actor(0)])
  })

  test.for([
    [ACTORS_USED_MAX - 2, true],
    [ACTORS_USED_MAX - 1, undefined],
    [ACTORS - 1, undefined],
  ] as const)('under the actor %d: only if another can follow', ([ordinal, isUnflushed]) => {
    const record = numbersRecord(1, [ordinal, 0])
    const bench = new Bench((disk) => disk.stage({ keyspace: OWN_KEYSPACE, key: '/dots', record })).reserved()
    expect([bench.assign('k').actor, bench.assign('l').isUnflushed]).toEqual([bench.actor(ordinal), isUnflushed])
  })

  test('not between a release and the flush of the next reservation', () => {
    const bench = new Bench().reserved()
    expect(bench.assign('p').isUnflushed).toBe(true)
    bench.wait(IDLE_MS).flush()
    expect(['q', 'r'].map((key) => bench.assign(key).isUnflushed)).toEqual([undefined, undefined])
    expect(bench.flush().assign('s').isUnflushed).toBe(true)
  })
})

describe('after a crash', () => {
  test('an addition whose dot was lost here, and the next one: both count where they meet', () => {
    const bench = new Bench().reserved()
    const sent = [1, 10, 100].map((amount) => {
      const { record, isUnflushed } = bench.add(amount)
      expect(isUnflushed).toBe(true)
      bench.crash().reserved()
      return record as DottedRecord
    })
    expect(readCounter(sent.reduce((all, one) => mergeDotted(all, one)).siblings)).toBe(111)
  })

  test.for([
    [IDLE_MS - 1, 1],
    [IDLE_MS, 0],
  ] as const)('%d ms after the last dot: the replica has its actor %d', ([ms, ordinal]) => {
    const bench = new Bench().reserved().wait(IDLE_MS / 2)
    bench.assign('k')
    expect(bench.wait(ms).flush().crash().assign('k').actor).toBe(bench.actor(ordinal))
  })

  test('a release under a later actor: never leads back to an earlier one', () => {
    const bench = new Bench().reserved().crash().reserved().wait(IDLE_MS).flush()
    expect(bench.wait(IDLE_MS).step.writes).toEqual([])
    expect(bench.crash().assign('k').actor).toBe(bench.actor(1))
  })

  test('a retry whose first attempt may have left: gets its dot if that is known, and never a second one', () => {
    const bench = new Bench().reserved()
    const kept = bench.assign('k', { op: 100 })
    bench.flush().assign('l', { op: 101 })
    bench.crash()
    const retry = (key: string, op: number): Assigned => bench.assign(key, { op: op + UNFLUSHED, again: true })
    expect(retry('k', 100)).toMatchObject({ kind: 'assigned', actor: bench.actor(0), counter: kept.counter })
    expect(retry('l', 101)).toMatchObject({ kind: 'refused', code: 'too-late' })
    expect(bench.step.writes).toEqual([])
  })

  test('a retry of a replaced write: gets the dot of the actor that assigned it', () => {
    const bench = new Bench().reserved()
    bench.assign('k', { op: 100 })
    bench.flush().crash().assign('k', { op: 101 })
    bench.assign('k')
    const dots = [100, 101].map((op) => bench.assign('k', { op, again: true }))
    expect(dots).toMatchObject([0, 1].map((ordinal) => ({ actor: bench.actor(ordinal), counter: 1 })))
  })

  test.for([
    ['has replaced versions of the earlier actor alone', 2],
    ['has a version of the earlier actor alone', 1],
  ] as const)('a key that %s: gets a dot above the floor of the present one', ([, writes]) => {
    const bench = new Bench().reserved()
    for (let write = 0; write < writes; write++) bench.assign('k')
    expect(bench.erasedUpTo(1, 40).assign('k')).toMatchObject({ actor: bench.actor(1), counter: 41, floor: 40 })
    expect(bench.assign('k')).toMatchObject({ counter: 42, floor: 0 })
  })
})
