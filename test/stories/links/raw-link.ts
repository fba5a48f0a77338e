/** A link to a node over which a test sends any message, also such as no client of quorate would send. */
import { ByteReader, ByteWriter } from '../../../src/runtime/codec/bytes.ts'
import {
  readAnswer,
  readFrameHead,
  writeFrameHead,
  writeMessage,
  type MessageLimits,
  type WireMessage,
} from '../../../src/runtime/codec/message-codec.ts'
import type { Node } from '../../../src/api/node/node.ts'
import { dial } from '../../../src/runtime/transport/dialer.ts'
import type { Dialer, LinkIdentity } from '../../../src/runtime/transport/transport.ts'

const LIMITS: MessageLimits = { keyBytesMax: 1024, valueBytesMax: 2 ** 20, entriesMax: 1024, pageEntriesMax: 1024 }

export class RawLink {
  /** How often a link came up, and went. */
  readonly counts = { up: 0, down: 0 }
  /** All that was answered. */
  readonly answers: WireMessage[] = []
  readonly bytes: Buffer[] = []
  readonly #dialer: Dialer
  readonly #epoch: number
  #told: () => void = () => {}
  #ended: (why: Error) => void = () => {}

  constructor(node: Node, secret: string, local: Partial<LinkIdentity> = {}) {
    const { id, url } = node
    this.#epoch = node.status().epoch
    const identity = { clusterId: 'quorate', id: 'raw', role: 'client', incarnation: 5, epoch: this.#epoch } as const
    this.#dialer = dial({
      url,
      remoteId: id,
      local: { ...identity, ...local },
      secret,
      handlers: {
        up: () => void this.counts.up++,
        down: (_link, { reason }) => {
          this.counts.down++
          this.#ended(new Error(reason))
        },
        refused: () => {},
        frame: (_link, frame) => this.#received(Buffer.from(frame)),
      },
    })
  }

  #received(frame: Buffer): void {
    this.bytes.push(frame)
    const reader = new ByteReader(frame)
    readFrameHead(reader, this.#epoch)
    while (!reader.done) this.answers.push(readAnswer(reader, LIMITS))
    this.#told()
  }

  get problem(): Dialer['problem'] {
    return this.#dialer.problem
  }

  get isUp(): boolean {
    return this.#dialer.link !== undefined
  }

  /** Gives the answers to these messages: all that come ahead of the answer to a ping behind them. */
  async ask(...messages: readonly WireMessage[]): Promise<readonly WireMessage[]> {
    const writer = new ByteWriter()
    writeFrameHead(writer, this.#epoch)
    const sentAt = performance.now()
    for (const message of [...messages, { kind: 'ping', sentAt } as const]) writeMessage(writer, message)
    const from = this.answers.length
    const isDone = (answer: WireMessage): boolean => answer.kind === 'pong' && answer.sentAt === sentAt
    const answered = new Promise<void>((resolve, reject) => {
      this.#told = () => this.answers.some(isDone) && resolve()
      this.#ended = reject
    })
    if (this.#dialer.link?.send(writer.take()) !== true) throw new Error('the link is down')
    await answered
    return this.answers.slice(from).filter(({ kind }) => kind !== 'pong' && kind !== 'clock')
  }

  /** The node's clock, which writes repeat. */
  async clock(): Promise<number> {
    await this.ask()
    const pong = this.answers.findLast(({ kind }) => kind === 'pong')
    return pong?.kind === 'pong' ? pong.clock : 0
  }

  close(): Promise<void> {
    return this.#dialer.close()
  }
}
