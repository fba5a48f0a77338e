/** Connections between two parties of a test, whose bytes the test can read, change or drop. */
import type { Socket } from 'node:net'
import { TcpProxy } from '../../src/cli/start/tcp-proxy.ts'

/** `there` is from the one who dials. */
export type Direction = 'there' | 'back'

/** Returns what is passed on in place of these bytes, or `undefined` to drop them. */
export type Filter = (bytes: Buffer, direction: Direction) => Buffer | undefined

/** Passes bytes in both directions until one of the sockets closes. */
export function splice(sockets: { readonly inner: Socket; readonly outer: Socket }, filter: Filter): void {
  const { inner, outer } = sockets
  for (const [from, to, direction] of [
    [inner, outer, 'there'],
    [outer, inner, 'back'],
  ] as const) {
    from.on('close', () => to.destroy())
    from.on('data', (bytes: Buffer) => {
      const passed = filter(bytes, direction)
      if (passed !== undefined) to.write(passed)
    })
  }
}

/** A listening proxy for a port. The caller closes it. */
export async function relayTo(port: number, filter: Filter): Promise<TcpProxy> {
  const proxy = new TcpProxy((inner, dial) => splice({ inner, outer: dial(port) }, filter))
  await proxy.listen()
  return proxy
}
