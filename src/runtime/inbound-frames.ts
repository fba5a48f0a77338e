/** Takes the frames and the events of links from the mesh, and passes each message to the part of the engine that it is for. */
import type { Call } from '../core/requests/coordinator-calls.ts'
import type { Absence } from '../core/peers/peers.ts'
import { ClientRequests } from './links/client-requests.ts'
import type { KnownClient } from './access/client-table.ts'
import type { GrantedRights } from './access/granted-rights.ts'
import { ByteReader } from './codec/bytes.ts'
import { readAnswer, readFrameHead, readRequest, type RequestMessage, type WireMessage } from './codec/message-codec.ts'
import { CLOSE } from './transport/close-codes.ts'
import type { Link } from './transport/transport.ts'
import { isBatchRequest, requestsOf } from '../core/protocol/batch-message.ts'
import type { BatchRequest } from '../core/protocol/message.ts'
import { isMemberRequest } from './membership/member-links.ts'

import type { Engine, EngineConfig } from './engine.ts'

export interface InboundFramesConfig extends Pick<
  EngineConfig,
  'coordinator' | 'membership' | 'replacements' | 'limits'
> {
  readonly engine: Engine
  /** As in calls/call-gate.ts. */
  readonly gate: { readonly granted: GrantedRights; call(call: Call): number; forgetReads(): void }
  /** A client with a secret of its own, by its name. */
  readonly clientOf?: (name: string) => KnownClient | undefined
}

export class InboundFrames {
  readonly #config: InboundFramesConfig
  readonly #engine: Engine
  /** Clients with rights of their own that have dialed this process. */
  readonly #clients: ClientRequests
  #isDeaf = false

  constructor(config: InboundFramesConfig) {
    this.#config = config
    this.#engine = config.engine
    this.#clients = new ClientRequests({
      membership: config.membership,
      replacements: config.replacements,
      clientOf: (name) => config.clientOf?.(name),
      registry: () => config.engine.refusals.local?.replica,
      keyspaceOf: (definition) => config.coordinator.keyspace({ definition, repair: undefined, timeoutMs: undefined }),
      call: (call) => config.gate.call(call),
    })
  }

  /** The last step of a drain: no request is read any more, so that all that were read can be answered. */
  stopReading(): void {
    this.#isDeaf = true
  }

  /** After the engine has stopped: whether every request that was read from this link has had its answer sent. */
  hasAnswered(link: Link): boolean {
    return this.#isDeaf && this.#engine.heldAtStop === 0 && this.#engine.links.of(link)?.dropped === 0
  }

  /** The link to a replica has ended. One that has drained has not read the requests that it has not answered. */
  lost(replica: number, { mayReturn, hasDrained }: Readonly<Record<'mayReturn' | 'hasDrained', boolean>>): void {
    const engine = this.#engine
    if (mayReturn) this.#config.coordinator.peers.interrupted.add(replica)
    if (hasDrained && !engine.isStopped)
      engine.feed((coordinator, now, step) => coordinator.drained(replica, now, step))
    engine.members.dialed(replica, undefined)
  }

  /** This process tries to link to a replica, or has failed to, for this reason. */
  linking(index: number, absence: Absence | undefined): void {
    if (this.#engine.isStopped) return
    // A client that has lost its rights learns of that only so.
    if (absence?.isRefusal === true && this.#engine.refusals.localIndex < 0) this.#config.gate.forgetReads()
    this.#engine.feed((coordinator, now, step) => {
      if (absence === undefined) coordinator.linking(index, now, step)
      else coordinator.absent(index, absence, now, step)
    })
  }

  /** A member or (-1) a client dialed this process: requests come from there, answers go back. */
  accepted(link: Link, memberIndex: number): void {
    const outbox = this.#engine.links.newOutbox(link)
    if (!this.#engine.members.greet(outbox, { isDialed: false })) return
    if (link.client !== undefined && !this.#clients.came(link.client, link, outbox)) return
    this.#engine.links.accept(link, outbox)
    if (memberIndex >= 0) this.#engine.members.duplicates.connected(link, memberIndex, this.#engine.freshNow.monoMs)
  }

  /** Ends the links of clients whose rights are not what they were. */
  expelClients(isOther: (name: string) => boolean): void {
    for (const link of this.#engine.links.accepted.keys()) {
      if (link.client !== undefined && isOther(link.client))
        link.close(CLOSE.goingAway, 'the rights of the client change')
    }
  }

  gone(link: Link): void {
    const address = this.#engine.links.remove(link)
    if (address === undefined) return
    this.#engine.members.duplicates.disconnected(link)
    this.#engine.host?.forget(address)
    this.#config.coordinator.leaders.forget(address)
  }

  /** A frame from the replica that was dialed. Throws `Malformed`: the caller closes the link. */
  answers(index: number, bytes: Uint8Array): void {
    if (this.#engine.isStopped) return
    const { membership, limits } = this.#config
    const reader = new ByteReader(bytes)
    readFrameHead(reader, membership.epoch)
    const now = this.#engine.freshNow
    try {
      while (!reader.done) {
        const read = readAnswer(reader, limits)
        const answer =
          read.kind === 'granted'
            ? this.#config.gate.granted.receive(index, read)
            : this.#engine.members.answered(read, index, now)
        if (answer !== undefined) this.#engine.hand(answer, index, now, index)
      }
    } finally {
      this.#engine.pump()
    }
  }

  /** A frame from a process that has dialed this one. Throws `Malformed`: the caller closes the link. */
  requests(link: Link, bytes: Uint8Array): void {
    const { members } = this.#engine
    const from = this.#engine.links.accepted.get(link)
    const outbox = this.#engine.links.of(link)
    if (from === undefined || outbox === undefined || this.#engine.isStopped || this.#isDeaf) return
    const { membership, limits } = this.#config
    const reader = new ByteReader(bytes)
    readFrameHead(reader, membership.epoch)
    if (!members.duplicates.accepts(link)) return this.#overhear(link, reader)
    const now = this.#engine.freshNow
    let member = members.layouts.memberOf(link)
    this.#engine.heard(member, now)
    let isRefused = false
    const answer = (message: WireMessage): void => {
      outbox.add(message)
      // It may come later, and then needs a turn at whose end it leaves.
      this.#engine.scheduleTurn()
    }
    const { samplers } = this.#config.coordinator
    const onRequest = samplers.isActive && member < 0 ? this.#writesNoted(link) : undefined
    const general = (received: RequestMessage): void => {
      const request = outbox.filter === undefined ? received : this.#clients.admit(received, outbox.filter, answer)
      if (request === undefined) return
      onRequest?.(request)
      if (request.kind === 'announce') {
        isRefused = !members.duplicates.acceptsRun(link, { replica: member, run: request.run }, now.monoMs)
        if (isRefused) return
      } else if (request.kind === 'ping') members.pinged(link, outbox, request, now)
      else if (request.kind === 'submit' && request.operation.kind === 'read')
        this.#engine.host?.traffic?.add(request.keyspace, request.key, false)
      if (!isMemberRequest(request)) return this.#engine.hand(request, from, now, member)
      members.requested(request, link, answer)
      member = members.layouts.memberOf(link)
    }
    try {
      while (!this.#engine.isStopped) {
        this.#engine.host?.receiveFast(reader, { from, outbox, general, onBatch: onRequest }, now)
        if (reader.done) break
        const request = readRequest(reader, limits)
        if (request.kind === 'inform-layout' && members.layouts.closeIfAhead(link, request.layout))
          return this.gone(link)
        if (isBatchRequest(request)) requestsOf(request).forEach(general)
        else general(request)
        if (isRefused) break
      }
    } finally {
      this.#engine.pump()
    }
  }

  /** Advice has to know that a client writes, since it cannot watch that client's calls. */
  #writesNoted(link: Link): (request: RequestMessage | BatchRequest) => void {
    return (request) => {
      const isWrite = request.kind === 'write-many' || (request.kind === 'write' && !request.repairs)
      const isNew = request.kind === 'assign' || request.kind === 'assign-many' || request.kind === 'accept-update'
      if (!isWrite && !isNew) return
      const records = this.#engine.refusals.local?.replica.recordsOf(request.keyspace)
      if (records !== undefined) this.#config.coordinator.samplers.clientWrote(link, records)
    }
  }

  /** The requests of a held link are dropped. But it may be accepted later, and does not send its layout and replacements again. */
  #overhear(link: Link, reader: ByteReader): void {
    while (!reader.done && !this.#engine.isStopped) {
      const request = readRequest(reader, this.#config.limits)
      if (request.kind === 'inform-layout' || request.kind === 'inform')
        this.#engine.members.requested(request, link, () => {})
    }
    this.#engine.pump()
  }
}
