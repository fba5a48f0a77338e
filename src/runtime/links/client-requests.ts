/**
 * Filters the requests of clients with restricted rights: passes on those that are allowed, and refuses the others.
 *
 * A read-only client cannot repair what it finds, since a replica would have to trust its value. So the node
 * coordinates two calls for it:
 *
 * - Read repair: the node reads the key itself, and waits until a write quorum has at least what the client has seen.
 * - A linearizable read that needs a round: the node makes the read.
 */
import { contextOf } from '../../core/model/records/merge.ts'
import type { ProcessReplacements } from '../../core/model/membership/process-replacements.ts'
import { indexOf, type Membership } from '../../core/model/membership/membership.ts'
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import type { Write } from '../../core/protocol/message.ts'
import type { RefusalCode } from '../../core/protocol/refusal.ts'
import type { Submit } from '../../core/protocol/submit-message.ts'
import type { RegisterResult } from '../../core/registers/register-write.ts'
import type { Call } from '../../core/requests/coordinator-calls.ts'
import type { Keyspace } from '../../core/requests/keyspace.ts'
import type { RequestMessage, WireMessage } from '../codec/message-codec.ts'
import { CLOSE } from '../transport/close-codes.ts'
import type { Link } from '../transport/transport.ts'
import type { Outbox } from './outbox.ts'
import { RequestFilter, type Registry } from '../access/request-filter.ts'
import { whyForbidden } from '../access/granted-rights.ts'
import type { KnownClient } from '../access/client-table.ts'
import type { InformLayout } from '../codec/message-tables.ts'
import { withTransitions } from '../upgrade/member-transitions.ts'
import type { InformMembers } from '../upgrade/older-links.ts'

export interface ClientRequestsConfig {
  readonly membership: Membership
  readonly replacements: ProcessReplacements
  readonly clientOf: (name: string) => KnownClient | undefined
  readonly registry: () => Registry | undefined
  readonly keyspaceOf: (definition: KeyspaceDefinition) => Keyspace
  readonly call: (call: Call) => void
}

/** The most concurrent calls for all of these clients, and the most that wait for their turn. */
const CALLS_MAX = 256
const WAITING_MAX = 16_384

export class ClientRequests {
  readonly #config: ClientRequestsConfig
  readonly #keyspaces = new Map<KeyspaceDefinition, Keyspace>()
  #calls = 0
  readonly #waiting = new Set<Call>()

  constructor(config: ClientRequestsConfig) {
    this.#config = config
  }

  /** A client has dialed: installs its request filter, and sends it its rights. Returns false if it closed the link. */
  came(name: string, link: Link, outbox: Outbox): boolean {
    const { clientOf, membership, registry } = this.#config
    const { id } = link.remote
    const known = clientOf(name)
    if (known === undefined || indexOf(membership, id) >= 0) {
      const why = known === undefined ? 'the client is not known any more' : `${id} is the id of a replica: use another`
      link.close(CLOSE.policy, why)
      return false
    }
    outbox.filter = new RequestFilter({ client: name, id, link, rights: known.rights, registry })
    const isSent = outbox.sendNow({ kind: 'granted', client: name, may: known.may })
    if (!isSent) link.close(CLOSE.tryLater, 'the link is too slow')
    return isSent
  }

  /** Returns the request to pass on. Any other request is answered through `answer`, now or later. */
  admit(
    request: RequestMessage,
    filter: RequestFilter,
    answer: (message: WireMessage) => void,
  ): RequestMessage | undefined {
    const lacks = filter.missingFor(request)
    if (request.kind === 'open' && lacks === undefined && filter.mayOnlyAsk(request.name)) {
      return { ...request, definition: undefined, confirmed: false }
    }
    if (request.kind === 'submit' && lacks === undefined) return this.#submitted(request, answer)
    if (lacks === undefined) return request
    if (request.kind === 'inform') this.#informed(request.replacements, filter.link)
    else if (request.kind === 'inform-layout' || request.kind === 'inform-members')
      this.#informedOfMembers(request, filter.link)
    else if (request.kind === 'write' && request.repairs && filter.reads(request.keyspace, request.key) === undefined) {
      this.#repair(request, answer)
    } else if ('round' in request) {
      const isNew = request.kind === 'open' && request.definition !== undefined
      const why = isNew ? `${request.name} is not registered yet, and ` : ''
      answer(refusal(request, 'forbidden', why + whyForbidden(filter.client, lacks)))
    }
    return undefined
  }

  /**
   * A client's report about the members is not trusted. But no request may come from a process that knows a later
   * membership, so the client has to wait until other replicas have reported the same.
   */
  #informed(reported: ProcessReplacements['all'], link: Link): void {
    const { replacements, membership } = this.#config
    const isKnown = reported.every(
      ({ replica, number }) => replacements.numberOf(indexOf(membership, replica)) >= number,
    )
    if (!isKnown) link.close(CLOSE.tryLater, 'this replica has not learnt yet that another one was replaced')
  }

  #informedOfMembers(reported: InformLayout | InformMembers, link: Link): void {
    const { layout } = this.#config.membership
    const isKnown =
      'layout' in reported
        ? reported.layout.number <= layout.number
        : withTransitions(layout, reported.additions) === layout
    if (!isKnown) link.close(CLOSE.tryLater, 'this replica has not learnt yet that the members have changed')
  }

  /** In a keyspace without a leader, these are reads that the client cannot finish. */
  #submitted(request: Submit, answer: (message: WireMessage) => void): RequestMessage | undefined {
    const definition = this.#config.registry()?.definitionOf(request.keyspace)
    if (definition === undefined || definition.mode !== 'cp') {
      answer(refusal(request, definition === undefined ? 'unknown-keyspace' : 'wrong-kind', ''))
      return undefined
    }
    if (definition.leader === true) return request
    const { id, round, key, operation } = request
    if (operation.kind !== 'read' || operation.others !== undefined) {
      answer(refusal(request, 'wrong-kind', 'the keyspace has no leader'))
      return undefined
    }
    const keyspace = this.#keyspaceOf(definition)
    this.#call({ kind: 'register-get', keyspace, key, stale: false, tag: undefined }, (result) => {
      if (result instanceof Error) return answer(refusal(request, 'overloaded', result.message))
      const { value, revision, expires, receipt } = result as RegisterResult
      const by = Object.values(receipt.replicas).reduce((mask, { state }, position) => {
        return state === 'current' ? mask | (1 << position) : mask
      }, 0)
      const verdict = { kind: 'read', now: { value: value ?? null, revision, expires } } as const
      answer({ kind: 'submitted', id, round, result: { kind: 'verdict', verdict, by } })
    })
    return undefined
  }

  #repair(request: Write, answer: (message: WireMessage) => void): void {
    const definition = this.#config.registry()?.definitionOf(request.keyspace)
    if (definition === undefined || definition.mode === 'cp') {
      answer(refusal(request, definition === undefined ? 'unknown-keyspace' : 'wrong-kind', ''))
      return
    }
    const { id, round, key, record } = request
    const keyspace = this.#keyspaceOf(definition)
    const atLeast = contextOf(record)
    this.#call({ kind: 'get', keyspace, key, repair: 'blocking', atLeast, tag: undefined }, (result) => {
      answer(result instanceof Error ? refusal(request, 'overloaded', result.message) : { kind: 'written', id, round })
    })
  }

  #call(call: Call, done: (result: unknown) => void): void {
    if (this.#waiting.size >= WAITING_MAX) return done(new Error(`${WAITING_MAX} calls for clients are waiting`))
    const ended = (result: unknown): void => {
      this.#calls--
      done(result)
      this.#beginNext()
    }
    this.#waiting.add({ ...call, tag: { done: ended } })
    this.#beginNext()
  }

  #beginNext(): void {
    const [next] = this.#waiting
    if (next === undefined || this.#calls >= CALLS_MAX) return
    this.#waiting.delete(next)
    this.#calls++
    this.#config.call(next)
  }

  #keyspaceOf(definition: KeyspaceDefinition): Keyspace {
    let keyspace = this.#keyspaces.get(definition)
    if (keyspace === undefined) this.#keyspaces.set(definition, (keyspace = this.#config.keyspaceOf(definition)))
    return keyspace
  }
}

function refusal(
  { id, round }: { readonly id: number; readonly round: number },
  code: RefusalCode,
  detail: string,
): WireMessage {
  return { kind: 'refused', id, round, code, detail }
}
