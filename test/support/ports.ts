/**
 * Ports for the processes that tests start, which nobody else takes: neither another file, nor another run of the tests
 * on this machine.
 *
 * The ports below those that the system gives to outgoing connections are cut into blocks. Whoever listens on the first
 * port of a block has all of it, for as long as that worker lives.
 */
import { createServer } from 'node:net'

/** Above the ports from which `startLocalCluster` draws. */
const FIRST = 20_000
const BLOCKS = 60
const BLOCK = 200
/** `quorate start` has the HTTP side of each replica on a port this far above the one of its links. */
const HTTP_ABOVE = 100

interface Block {
  readonly first: number
  /** The next port that has not been given. */
  next: number
}

let block: Block | undefined

/** A virtual world draws its own block, so that its run does not depend on the files that the thread ran before. */
export function forgetPorts(): void {
  block = undefined
}

async function newBlock(): Promise<Block> {
  for (;;) {
    const first = FIRST + BLOCK * Math.floor(Math.random() * BLOCKS)
    const isMine = await new Promise<boolean>((resolve) => {
      const guard = createServer()
      guard.once('error', () => resolve(false))
      guard.listen({ host: '127.0.0.1', port: first }, () => resolve(true))
      guard.unref()
    })
    if (isMine) return { first, next: first + 1 }
  }
}

/**
 * Ports in a row that are free, and stay free for whoever asked; so are those 100 above them.
 */
export async function freePorts(count: number): Promise<number[]> {
  for (;;) {
    if (block === undefined || block.next + count > block.first + HTTP_ABOVE) block = await newBlock()
    const { next } = block
    block.next += count
    const ports = Array.from({ length: count }, (_, index) => next + index)
    const all = [...ports, ...ports.map((port) => port + HTTP_ABOVE)]
    // A program that is no test may listen there.
    if ((await Promise.all(all.map(isFree))).every(Boolean)) return ports
  }
}

export function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = createServer()
    probe.once('error', () => resolve(false))
    probe.listen({ host: '127.0.0.1', port }, () => probe.close(() => resolve(true)))
  })
}
