/** What the explorer says of a write when a disk is lost while calls and polls are under way. */
import { expect, test } from 'vitest'
import type { Copy } from '../../../src/api/node/local-copy.ts'
import { Writes } from '../../../src/cli/start/explorer-writes.ts'
import { EMPTY_CONTEXT, type CausalContext } from '../../../src/core/model/records/causal-context.ts'

const key = 'fruit'
const OK = { ok: true, status: 200, ms: 1, answer: {} }
const upTo = (counter: number): CausalContext => ({ vector: [7, counter], cloud: [] })

/** Begins a write through b, and returns what ends it. */
function write(writes: Writes, counter: number): () => void {
  const question = { kind: 'write', key, value: `v${counter}`, level: 'one', timeoutMs: 1 } as const
  const made = { via: 'b', sides: [['a', 'c'], ['b']], period: 1, beganAt: writes.now }
  const version = { context: upTo(counter), vector: undefined }
  return () => writes.add(question, { ...made, version }, { ap: OK, cp: OK })
}

/** Asks a replica for its copy, and returns what delivers the answer. */
function ask(writes: Writes, id: string, context: CausalContext = EMPTY_CONTEXT): () => void {
  const poll = { id, key, askedAt: writes.now }
  const copy: Copy = { mode: 'ap', values: [], revision: undefined, causality: { context, dots: [] } }
  return () => writes.saw(poll, copy)
}

function askOthers(writes: Writes): void {
  for (const id of ['a', 'c']) ask(writes, id)()
}

const losses = (writes: Writes): unknown[] => writes.of(key, 1).map(({ loss }) => loss)

test('an answer of the lost replica that arrives after the loss does not keep the write', () => {
  const writes = new Writes()
  write(writes, 1)()
  const answer = ask(writes, 'b', upTo(1))
  writes.lose('b', ['a', 'c'])
  answer()
  askOthers(writes)
  expect(writes.of(key, 1)).toMatchObject([{ holders: [], loss: { id: 'b', afterWrite: 1 } }])
})

test('answers from before the loss do not show that the others lack the write', () => {
  const writes = new Writes()
  write(writes, 1)()
  const answers = [ask(writes, 'a'), ask(writes, 'c')]
  writes.lose('b', ['a', 'c'])
  for (const answer of answers) answer()
  expect(losses(writes)).toEqual([undefined])
  ask(writes, 'c')()
  ask(writes, 'a', upTo(1))()
  expect(losses(writes)).toEqual([undefined])
})

test('a write that is under way at the loss is lost with the earlier ones, and a later one is not', () => {
  const writes = new Writes()
  write(writes, 1)()
  const end = write(writes, 2)
  writes.lose('b', ['a', 'c'])
  end()
  write(writes, 3)()
  askOthers(writes)
  const loss = { id: 'b', afterWrite: 2 }
  expect(losses(writes)).toEqual([loss, loss, undefined])
})

test('answers from before the end of a write do not show that the others lack it', () => {
  const writes = new Writes()
  const end = write(writes, 1)
  writes.lose('b', ['a', 'c'])
  const answers = [ask(writes, 'a'), ask(writes, 'c')]
  end()
  for (const answer of answers) answer()
  expect(losses(writes)).toEqual([undefined])
})
