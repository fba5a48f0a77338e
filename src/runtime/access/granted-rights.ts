/**
 * This client's rights, as the nodes have reported them. Calls without the right fail at once, and nothing is sent.
 *
 * Nodes get new rights one after the other, so they can differ for a while. A call is made if any node allows it, and
 * the others may refuse it.
 */
import { QuorateError } from '../../core/base/errors.ts'
import type { Call, EnumerateCall } from '../../core/requests/coordinator-calls.ts'
import { MEMBERSHIP, Rights, type KeyspaceRights } from '../../core/model/options/rights.ts'
import type { Granted } from '../codec/message-tables.ts'

/** @internal Picks the check for a call, and returns the missing right. */
export type Needs = (rights: KeyspaceRights) => string | undefined

/** @internal The one for whom a store makes a call: its own program, or the sender of an HTTP request. */
export type Caller = Pick<GrantedRights, 'check'>

interface Grant {
  readonly text: string
  readonly rights: Rights
  readonly keyspaces: Map<string, KeyspaceRights>
}

export class GrantedRights {
  #client = ''
  readonly #byReplica = new Map<number, Grant>()
  /** The distinct grants. Empty for a process with the cluster's secret, which has all rights. */
  #grants: readonly Grant[] = []

  /** A replica has reported this client's rights. */
  receive(replica: number, { client, may }: Granted): void {
    this.#client = client
    const text = JSON.stringify(may)
    const known = this.#grants.find((grant) => grant.text === text)
    this.#byReplica.set(replica, known ?? { text, rights: rightsOf(may), keyspaces: new Map() })
    this.#grants = [...new Set(this.#byReplica.values())]
  }

  /** The error for a call that the client may not make. */
  refusalOf(call: Call): QuorateError | undefined {
    if (this.#grants.length === 0) return undefined
    if (call.kind === 'enumerate') return forbidden(this.#client, MEMBERSHIP, 'a list of all keyspaces')
    const where = 'keyspace' in call ? call.keyspace.name : call.name
    return this.#unless((grant) => missingIn(this.#rightsIn(grant, where), call), `${call.kind} in ${where}`)
  }

  /** The call, marked if it reads a register that this client may not write. */
  delegated(call: Call): Call {
    if (this.#grants.length === 0 || call.kind !== 'register-get') return call
    const { keyspace, key } = call
    const isReader = this.#grants.some((grant) => this.#rightsIn(grant, keyspace.name).toWrite(key) !== undefined)
    return isReader ? { ...call, isReader } : call
  }

  /** Throws `QUORATE_FORBIDDEN` if this client may not watch these keys. */
  checkWatch(keyspace: string, { prefix, isKey }: { readonly prefix: string; readonly isKey: boolean }): void {
    const error = this.#unless((grant) => {
      const rights = this.#rightsIn(grant, keyspace)
      return isKey ? rights.toRead(prefix) : rights.toReadFrom(prefix)
    }, `watch in ${keyspace}`)
    if (error !== undefined) throw error
  }

  /** @internal Throws `QUORATE_FORBIDDEN` if this client lacks a right in the keyspace. */
  check(keyspace: string, what: string, needs: Needs): void {
    const error = this.#unless((grant) => needs(this.#rightsIn(grant, keyspace)), what)
    if (error !== undefined) throw error
  }

  /** Throws `QUORATE_FORBIDDEN` if this client may not lead a group, or take a lock. */
  checkLead(kind: string, name: string): void {
    const error = this.#unless(({ rights }) => rights.toLead(name), `${kind} ${name}`)
    if (error !== undefined) throw error
  }

  /** Throws `QUORATE_FORBIDDEN` for operations that need the cluster's secret. */
  checkMembership(what: string): void {
    if (this.#grants.length > 0) throw forbidden(this.#client, MEMBERSHIP, what)
  }

  #unless(missing: (grant: Grant) => string | undefined, what: string): QuorateError | undefined {
    let lacks: string | undefined
    for (const grant of this.#grants) {
      lacks = missing(grant)
      if (lacks === undefined) return undefined
    }
    return lacks === undefined ? undefined : forbidden(this.#client, lacks, what)
  }

  #rightsIn({ rights, keyspaces }: Grant, name: string): KeyspaceRights {
    let known = keyspaces.get(name)
    if (known === undefined) keyspaces.set(name, (known = rights.in(name)))
    return known
  }
}

/** A later release may know other rights: then the node alone decides. */
function rightsOf(may: readonly string[]): Rights {
  try {
    return new Rights(may)
  } catch {
    return new Rights(['write *', 'lead *'])
  }
}

function missingIn(rights: KeyspaceRights, call: Exclude<Call, EnumerateCall>): string | undefined {
  switch (call.kind) {
    case 'open':
    case 'collections':
      return rights.toOpen()
    case 'drop':
    case 'alter':
      return rights.toRegister()
    case 'scan':
      return rights.toReadFrom(call.prefix)
    case 'get':
    case 'register-get':
    case 'inspect':
      return rights.toRead(call.key)
    case 'put':
    case 'restore':
      return rights.toWrite(call.key)
    case 'change': {
      const keys = [call.key, ...(call.others ?? [])]
      const isRead = call.change.kind === 'read'
      return keys.map((key) => (isRead ? rights.toRead(key) : rights.toWrite(key))).find((lacks) => lacks !== undefined)
    }
  }
}

/** The error for a right that is missing. */
function forbidden(client: string, lacks: string, what: string): QuorateError {
  return new QuorateError('QUORATE_FORBIDDEN', `${what}: ${whyForbidden(client, lacks)}; nothing was sent`)
}

export function whyForbidden(client: string, lacks: string): string {
  return `client ${client} lacks ${lacks === MEMBERSHIP ? lacks : `the right ${JSON.stringify(lacks)}`}`
}
