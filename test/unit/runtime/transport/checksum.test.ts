/** Frames that are altered on their way: refused, whichever way they go. */
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../../../../src/runtime/transport/close-codes.ts'
import { withChecksum, withoutChecksum } from '../../../../src/runtime/transport/checksum.ts'
import { relayTo, type Direction } from '../../../support/relay.ts'
import { closeAll, startDialer, startListener } from '../../../support/transport.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

afterEach(closeAll)

/** Passes bytes on, and flips one bit in the last byte of what comes next in the direction that is named. */
async function flippingProxy(port: number): Promise<{ port: number; flip: (way: Direction) => void }> {
  let armed: Direction | undefined
  const relay = await relayTo(port, (bytes, way) => {
    if (armed !== way) return bytes
    armed = undefined
    bytes[bytes.length - 1] = (bytes.at(-1) as number) ^ 1
    return bytes
  })
  onTestFinished(() => relay.close())
  return { port: relay.port, flip: (way) => void (armed = way) }
}

test.for(['there', 'back'] as const)('a frame with one bit flipped on its way %s: ends its link', async (way) => {
  const listener = await startListener()
  const proxy = await flippingProxy(listener.subject.port)
  const dialer = startDialer({ port: proxy.port })
  const [from, to] = way === 'there' ? [dialer, listener] : [listener, dialer]
  const frame = Buffer.from('the value is 41')
  const [link] = await Promise.all([from.watcher.next('up'), to.watcher.next('up')])
  link.send(frame)
  expect(await to.watcher.next('frame')).toEqual(frame)
  proxy.flip(way)
  link.send(frame)
  const { end } = await to.watcher.next('down')
  expect(end).toMatchObject({ code: CLOSE.malformed, reason: 'a frame was altered on its way' })
  expect(to.watcher.counts.frame).toBe(1)

  const [again] = await Promise.all([from.watcher.next('up'), to.watcher.next('up')])
  again.send(frame)
  expect(await to.watcher.next('frame')).toEqual(frame)
})

test('checksum: any bit that is flipped is found, and so are bytes that are too few', () => {
  const frame = Buffer.from('some frame')
  const checked = Buffer.from(withChecksum(frame))
  expect(withoutChecksum(checked)).toEqual(frame)
  for (let bit = 0; bit < 8 * checked.length; bit++) {
    const spoilt = Buffer.from(checked)
    spoilt[bit >> 3] = (spoilt[bit >> 3] as number) ^ (1 << (bit & 7))
    expect(withoutChecksum(spoilt)).toBeUndefined()
  }
  expect(withoutChecksum(Buffer.alloc(3))).toBeUndefined()
})
