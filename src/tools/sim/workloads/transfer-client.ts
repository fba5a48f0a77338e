/**
 * A client of transactions: it moves amounts between keys, and reads all of them at once. The sum is always 0.
 *
 * Each transfer also increments a key of the client's own, which shows whether one was lost or applied twice. Some
 * changes rewrite a single key with the same amount.
 */
import { QuorateError } from '../../../core/base/errors.ts'
import type { RegisterChange, Visible } from '../../../core/model/paxos/change.ts'
import { packValues, unpackValues } from '../../../core/model/paxos/joined-registers.ts'
import type { RegisterResult } from '../../../core/registers/register-write.ts'
import { callHost, isResult, type CallSetting } from './caller.ts'
import { ClientBase, type ClientParts } from './client-base.ts'
import type { SimHost } from '../world/host.ts'

const SNAPSHOT_RATE = 0.25
const TOUCH_RATE = 0.2
const AUDIT_TRIES = 20
const AUDIT_TIMEOUT_MS = 5_000

const encoder = new TextEncoder()
const decoder = new TextDecoder()

function amountOf(value: Uint8Array | null): number {
  return value === null ? 0 : Number(decoder.decode(value))
}

function bytesOf(amount: number): Uint8Array {
  return encoder.encode(String(amount))
}

export class TransferClient extends ClientBase {
  /** Wrong sums and counts. */
  readonly problems: string[] = []
  /** Whether `audit` has compared the counter. */
  isAudited = false
  readonly #keys: readonly string[]
  readonly #counter: string
  #acknowledged = 0
  #inDoubt = 0

  constructor(parts: ClientParts) {
    super(parts)
    // The other keys of a run are written at its end.
    this.#keys = ['a', 'b', ...parts.plan.keys].map((key) => `amount-${key}`)
    this.#counter = `count-${parts.process}`
  }

  protected act(): void {
    const how = this.callSetting()
    if (how === undefined) return
    this.isBusy = true
    if (this.random.chance(SNAPSHOT_RATE)) this.#snapshot(how, () => this.next())
    else if (this.random.chance(TOUCH_RATE)) this.#touch(how)
    else this.#transfer(how)
  }

  /** Reads all amounts. */
  #snapshot(how: CallSetting, done: (isRead: boolean) => void): void {
    this.#change(how, this.#keys, { kind: 'read' }, (result) => {
      if (isResult(result)) this.#add(result as RegisterResult)
      done(isResult(result))
    })
  }

  #add({ value }: RegisterResult): void {
    const amounts = unpackValues(value ?? new Uint8Array()).map(amountOf)
    const sum = amounts.reduce((total, amount) => total + amount, 0)
    const { simulator } = this.parts.around
    if (sum !== 0)
      this.problems.push(`at ${simulator.nowUs / 1000} ms the amounts ${amounts.join(', ')} add up to ${sum}`)
  }

  #touch(how: CallSetting): void {
    const change = ({ value }: Visible): Uint8Array => bytesOf(amountOf(value))
    this.#change(how, [this.random.pick(this.#keys)], { kind: 'update', change }, () => this.next())
  }

  #transfer(how: CallSetting): void {
    const from = this.random.pick(this.#keys)
    const to = this.random.pick(this.#keys.filter((key) => key !== from))
    const moved = 1 + this.random.below(100)
    const change = ({ value }: Visible): Uint8Array => {
      const [first = 0, second = 0, count = 0] = unpackValues(value ?? new Uint8Array()).map(amountOf)
      return packValues([first - moved, second + moved, count + 1].map(bytesOf))
    }
    this.#change(how, [from, to, this.#counter], { kind: 'update', change }, (result) => {
      if (isResult(result)) this.#acknowledged++
      else if (!(result instanceof QuorateError) || result.outcome !== 'none') this.#inDoubt++
      this.next()
    })
  }

  /** Reads the amounts and the count after everything has healed. */
  audit(hosts: readonly SimHost[], triesLeft: number = AUDIT_TRIES): void {
    const again = (): void => {
      if (triesLeft === 0) this.problems.push(`${this.#counter} could not be read after healing`)
      else this.parts.around.simulator.after(1_000, () => this.audit(hosts, triesLeft - 1))
    }
    const host = hosts.find(({ isReady }) => isReady)
    if (host === undefined) return again()
    const times = { timeoutMs: AUDIT_TIMEOUT_MS, giveUpMs: 2 * AUDIT_TIMEOUT_MS }
    const how: CallSetting = { host, session: undefined, level: undefined, ...times }
    this.#snapshot(how, (isRead) => {
      if (!isRead) return again()
      this.#change(how, [this.#counter], { kind: 'read' }, (result) => {
        if (isResult(result)) this.#compare(amountOf((result as RegisterResult).value ?? null))
        else again()
      })
    })
  }

  #compare(count: number): void {
    this.isAudited = true
    const most = this.#acknowledged + this.#inDoubt
    if (count >= this.#acknowledged && count <= most) return
    this.problems.push(`${this.#counter} is ${count}: expected ${this.#acknowledged} to ${most} transfers`)
  }

  #change(how: CallSetting, keys: readonly string[], change: RegisterChange, done: (result: unknown) => void): void {
    const [key = '', ...further] = keys
    const others = further.length > 0 ? further : undefined
    const { simulator } = this.parts.around
    callHost(
      { simulator, how },
      ({ keyspace, tag }) => ({ kind: 'change', tag, keyspace, key, others, change, timeoutMs: how.timeoutMs }),
      done,
    )
  }
}
