/** Turns behind an opening that takes long. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { OpeningOrder } from '../../../../src/api/calls/opening-order.ts'
import { WriteOrder } from '../../../../src/api/calls/write-order.ts'
import type { CallGate } from '../../../../src/runtime/calls/call-gate.ts'
import { runVirtual } from '../../../../src/tools/virtual/world.ts'

const timeouts = { handleMs: 5_000, storeMs: 5_000 }
const K = { keyspace: 'm', keys: ['k'] }

/** `begin` makes a write through an open handle, and resolves to the time for which it has waited. */
function withTurns(
  program: (turns: OpeningOrder, begin: (written: typeof K, timeoutMs?: number) => Promise<number>) => Promise<void>,
): Promise<void> {
  return runVirtual({ seed: 1 }, async (world) => {
    const gate = { deferredWrites: new Set(), isCallable: true } as CallGate
    const turns = new OpeningOrder(gate, () => new WriteOrder(gate, { inFlightMax: 1 }))
    await program(turns, (written, timeoutMs) =>
      turns.inTurn(written, world.elapsedMs, { timeouts, timeoutMs }, async (atMs) =>
        Math.round(world.elapsedMs - atMs),
      ),
    )
    expect([turns.isIdle('m'), gate.deferredWrites.size]).toEqual([true, 0])
  })
}

test('a slow opening: holds the writes of its key for half of their timeout, and no others', () =>
  withTurns(async (turns, begin) => {
    const other = { ...K, keyspace: 'other' }
    const opening = sleep(1_000)
    for (const written of [K, other]) turns.track(written, opening, { timeouts }, opening)
    const waits = [begin(K), begin(K, 200), begin({ ...K, keys: ['free'] }), begin(other)]
    expect(await Promise.all(waits)).toEqual([100, 100, 0, 1_000])
  }))

test('a write that fails while its handle opens: holds no later one', () =>
  withTurns(async (turns, begin) => {
    turns.track(
      K,
      sleep(1_000),
      { timeouts },
      sleep(50).then(() => Promise.reject(new Error('too late'))),
    )
    expect(await begin(K)).toBe(50)
  }))

test('20,000 writes behind one opening: all begin in order', () =>
  withTurns(async (turns) => {
    const opening = sleep(1_000)
    turns.track(K, opening, { timeouts }, opening)
    let begun = 0
    const writes = Array.from({ length: 20_000 }, (_, at) => turns.inTurn(K, at, { timeouts }, async () => begun++))
    expect(begun).toBe(0)
    expect(await Promise.all(writes)).toEqual([...writes.keys()])
  }))
