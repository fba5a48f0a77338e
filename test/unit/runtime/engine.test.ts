/** The engine while what it calls throws: one message, one call or one ticket is lost, and nothing beside it. */
import { afterEach, expect, test, vi } from 'vitest'
import type { Coordinator } from '../../../src/core/coordinator/coordinator.ts'
import { Addresses } from '../../../src/core/model/membership/addresses.ts'
import { membershipOf } from '../../../src/core/model/membership/membership.ts'
import { ProcessReplacements } from '../../../src/core/model/membership/process-replacements.ts'
import type { Call } from '../../../src/core/requests/coordinator-calls.ts'
import type { Answer } from '../../../src/core/protocol/message.ts'
import type { Now, Step } from '../../../src/core/protocol/step.ts'
import { Engine, type Ticket } from '../../../src/runtime/engine.ts'
import { Outbox } from '../../../src/runtime/links/outbox.ts'
import { WriteBacklog } from '../../../src/runtime/calls/write-backlog.ts'
import { InboundFrames, type InboundFramesConfig } from '../../../src/runtime/inbound-frames.ts'
import type { Link } from '../../../src/runtime/transport/transport.ts'
import { currentSystem } from '../../../src/runtime/host-system.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const membership = membershipOf([{ id: 'a', zone: '' }])
const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
afterEach(() => warnings.mockClear())

function fail(): never {
  throw new TypeError('nobody thought of it')
}

/** An engine over a coordinator of which only this much is there. */
function engineOf(coordinator: object): Engine {
  const engine = new Engine({
    system: currentSystem(),
    coordinator: {
      tick: () => {},
      peers: { usable: () => false, wake: () => {}, clockOffsets: {} },
      ...coordinator,
    } as unknown as Coordinator,
    local: undefined,
    heartbeatMs: 1_000,
    onNamesake: () => {},
    idleMsMax: Infinity,
    onResumed: () => {},
    membership,
    replacements: new ProcessReplacements(membership),
    onProcessReplaced: () => {},
    onLayout: () => {},
    limits: { keyBytesMax: 100, valueBytesMax: 100, entriesMax: 10, pageEntriesMax: 10 },
    backlog: new WriteBacklog(() => 0),
    addresses: new Addresses({ membership, self: undefined, advertised: '', stored: [], mayReplace: () => true }),
    onAddress: () => {},
    onNotice: () => {},
    onFatal: fail,
  })
  engine.tickNow()
  return engine
}

function callOf(tag: Ticket): Call {
  return { kind: 'open', tag, name: 'x', definition: undefined }
}

/** A frame with these answers. */
function frameOf(answers: readonly Answer[]): Uint8Array {
  const frames: Uint8Array[] = []
  const link = { send: (frame: Uint8Array) => frames.push(Buffer.from(frame)) > 0 } as unknown as Link
  const outbox = new Outbox(membership.epoch, link)
  for (const answer of answers) outbox.add(answer)
  outbox.flush()
  return frames[0] as Uint8Array
}

test('a call that throws in the coordinator: ends with it, and the next one is taken', () => {
  const call = vi.fn<(call: Call, now: Now, step: Step) => number>(() => 1).mockImplementationOnce(fail)
  const engine = engineOf({ call })
  const done = vi.fn<Ticket['done']>()
  expect(engine.begin(callOf({ done }))).toBe(0)
  expect(done).toHaveBeenCalledExactlyOnceWith(expect.any(TypeError))
  expect(engine.begin(callOf({ done }))).toBe(1)
})

test('a ticket that throws: those that end in the same turn are told, and the next call is taken', () => {
  const engine = engineOf({
    call: ({ tag }: Call, _now: Now, step: Step) =>
      step.replies.push({ tag: { done: fail }, result: 1 }, { tag, result: 2 }),
  })
  for (const done of [vi.fn<Ticket['done']>(), vi.fn<Ticket['done']>()]) {
    engine.begin(callOf({ done }))
    expect(done).toHaveBeenCalledExactlyOnceWith(2)
  }
  expect(warnings).toHaveBeenCalledOnce()
})

test('an answer that throws: those behind it in the same frame are taken', () => {
  const receive = vi.fn<(answer: Answer) => void>(() => {}).mockImplementationOnce(fail)
  const engine = engineOf({ receive })
  const answers = [1, 2].map((id) => ({ kind: 'written', id, round: 0 }) as const)
  new InboundFrames({ engine, membership } as InboundFramesConfig).answers(0, frameOf(answers))
  expect(receive.mock.calls.map(([{ kind }]) => kind)).toEqual(['written', 'written'])
})

test('a tick that throws: is told once a second at most, and calls are taken', () => {
  const tick = vi.fn<() => void>(fail)
  const engine = engineOf({ tick, linked: fail, call: () => 1 })
  engine.members.dialed(0, undefined)
  expect(tick).toHaveBeenCalled()
  expect(warnings).toHaveBeenCalledOnce()
  expect(engine.begin(callOf({ done: () => {} }))).toBe(1)
})

test('a message that cannot be packed: leaves no trace in the frame of the others', () => {
  const frames: Uint8Array[] = []
  const outbox = new Outbox(membership.epoch, {
    send: (frame: Uint8Array) => frames.push(Buffer.from(frame)) > 0,
  } as unknown as Link)
  const good = { kind: 'written', id: 1, round: 0 } as const
  const broken = Object.defineProperty({ kind: 'refused', id: 2, round: 0, code: 'overloaded' }, 'detail', {
    get: fail,
  })
  outbox.add(good)
  expect(() => outbox.add(broken as unknown as Answer)).toThrow(TypeError)
  outbox.add(good)
  outbox.flush()
  expect(frames).toEqual([frameOf([good, good])])
  expect(outbox.dropped).toBe(1)
})
