/**
 * One replica in its own process, which is restarted when it exits.
 *
 * The delay before a restart doubles with each exit, and is reset after the process has run for a while. The explorer can
 * also kill a process until it is started again, and freeze it. `stop` sends SIGTERM, and SIGKILL after a timeout. The
 * process stops by itself when this one exits (operate/supervision.ts).
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { createInterface } from 'node:readline'
import { QuorateError, type ErrorCode } from '../../core/base/errors.ts'
import type { Notice } from '../../core/protocol/notice.ts'
import { checkFreezing } from '../../tools/processes/freezing.ts'
import type { PlannedReplica } from './cluster-plan.ts'
import { PLAY_GROUP, SUPERVISED, type ReplicaMessage, type SupervisorMessage } from '../operate/supervision.ts'

export type ReplicaEvent =
  | { readonly event: 'ready'; readonly replica: string; readonly pid: number; readonly ms: number }
  | { readonly event: 'died'; readonly replica: string; readonly why: string; readonly restartMs: number }
  /** The process was stopped on purpose. */
  | { readonly event: 'ended'; readonly replica: string; readonly why: string }
  /** A line from its stderr. */
  | { readonly event: 'said'; readonly replica: string; readonly line: string }
  /** A notice about its data. */
  | { readonly event: 'noticed'; readonly replica: string; readonly notice: Notice; readonly text: string }

export interface ReplicaProcessStatus {
  /** `waiting` for its automatic restart; `killed` and `paused` until `revive` is called. */
  readonly state: 'starting' | 'running' | 'waiting' | 'paused' | 'killed' | 'stopped'
  readonly pid: number | undefined
  readonly restarts: number
  readonly http: string
}

const RESTART_MS_MIN = 100
const RESTART_MS_MAX = 5_000
/** Resets the restart delay after the process has run for this long. */
const HEALTHY_MS = 10_000
/** The time limit for a start. It is long because recovering much data takes a while. */
const START_MS_MAX = 60_000
const STOP_MS_MAX = 5_000

export class ReplicaProcess {
  readonly #plan: PlannedReplica
  readonly #args: () => readonly string[]
  readonly #onEvent: (event: ReplicaEvent) => void
  #child: ChildProcess | undefined
  #state: ReplicaProcessStatus['state'] = 'stopped'
  #failure: QuorateError | undefined
  #deaths = 0
  #restarts = 0
  #startedAtMs = 0
  #restart: NodeJS.Timeout | undefined
  #stopping = false
  /** Whether the replica is being removed, and so is not restarted when it exits. */
  isLeaving = false
  #whenGone: () => void = () => {}

  /** @param args returns the arguments for the node executable, at each start. */
  constructor(plan: PlannedReplica, args: () => readonly string[], onEvent: (event: ReplicaEvent) => void) {
    this.#plan = plan
    this.#args = args
    this.#onEvent = onEvent
  }

  /** Whether it was added while the cluster ran. */
  get isAdded(): boolean {
    return this.#plan.joins
  }

  get status(): ReplicaProcessStatus {
    const { httpPort } = this.#plan
    const http = `http://127.0.0.1:${httpPort}`
    return { state: this.#state, pid: this.#child?.pid, restarts: this.#restarts, http }
  }

  /** Starts the process for the first time. Rejects, without a restart, if it cannot serve. */
  start(): Promise<void> {
    return new Promise((resolve, reject) => {
      let served = false
      this.#spawn({
        ready: () => {
          served = true
          resolve()
        },
        ended: (why) => {
          if (served) {
            this.#again(why)
            return
          }
          this.#state = 'stopped'
          reject(this.#failure ?? new QuorateError('QUORATE_UNAVAILABLE', `replica ${this.#plan.id} ended: ${why}`))
        },
      })
    })
  }

  /** Starts the process, and restarts it also if it cannot serve yet. Resolves once the first attempt has served or ended. */
  keepStarting(): Promise<void> {
    return new Promise((resolve) => {
      const ended = (why: string): void => {
        this.#again(why)
        resolve()
      }
      this.#spawn({ ready: resolve, ended })
    })
  }

  /** Stops the process for good, and waits for its exit. */
  async stop(): Promise<void> {
    const wasPaused = this.#state === 'paused'
    const child = this.#child
    const gone = this.#gone()
    if (wasPaused) child?.kill('SIGCONT')
    // On Windows every signal kills at once.
    if (process.platform === 'win32' && child?.connected === true)
      child.send({ kind: 'stop' } satisfies SupervisorMessage, () => {})
    else child?.kill('SIGTERM')
    const late = this.#killAfter(STOP_MS_MAX, 'stopped')
    await gone
    clearTimeout(late)
  }

  /** Kills the process for good, and waits for its exit. */
  async lose(): Promise<void> {
    const gone = this.#gone()
    this.#child?.kill('SIGKILL')
    await gone
  }

  #killAfter(limitMs: number, awaited: 'started' | 'stopped'): NodeJS.Timeout {
    const { id } = this.#plan
    return setTimeout(() => {
      const line = `killed by quorate start, since it had not ${awaited} within ${limitMs / 1_000} s. The machine may be too busy`
      if (awaited === 'started') this.#failure = new QuorateError('QUORATE_TIMEOUT', `replica ${id}: ${line}`)
      else this.#onEvent({ event: 'said', replica: id, line })
      this.#child?.kill('SIGKILL')
    }, limitMs)
  }

  /** Disables restarts, and resolves once no process runs. */
  async #gone(): Promise<void> {
    this.#stopping = true
    clearTimeout(this.#restart)
    this.#state = 'stopped'
    if (this.#child !== undefined) await new Promise<void>((resolve) => (this.#whenGone = resolve))
  }

  /** Kills the process as a power failure would. It stays down until `revive`. */
  fail(): void {
    if (this.#stopping) return
    clearTimeout(this.#restart)
    this.#state = 'killed'
    this.#child?.kill('SIGKILL')
  }

  /** Restarts the process after `fail`, or resumes it after `pause`. */
  revive(): void {
    if (this.#state === 'paused') {
      this.#state = 'running'
      this.#child?.kill('SIGCONT')
    } else if (this.#state === 'killed' && this.#child === undefined && !this.#stopping) this.#spawnAgain()
  }

  /** Freezes the process, like a long pause of its machine. */
  pause(): void {
    checkFreezing()
    if (this.#state !== 'running') return
    this.#state = 'paused'
    this.#child?.kill('SIGSTOP')
  }

  /** Kills the process synchronously, for exit handlers. */
  kill(): void {
    this.#stopping = true
    clearTimeout(this.#restart)
    this.#child?.kill('SIGKILL')
  }

  #spawn(on: { readonly ready: () => void; readonly ended: (why: string) => void }): void {
    const { id } = this.#plan
    const child = spawn(process.execPath, this.#args(), {
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
      env: { ...process.env, [SUPERVISED]: '1' },
    })
    this.#child = child
    this.#state = 'starting'
    this.#failure = undefined
    this.#startedAtMs = performance.now()
    const late = this.#killAfter(START_MS_MAX, 'started')
    let spawnProblem: Error | undefined
    let said = ''
    child.on('error', (error) => (spawnProblem ??= error))
    child.on('message', (message: ReplicaMessage) => {
      if (message.kind === 'failed') {
        this.#failure = new QuorateError(message.code as ErrorCode, `replica ${id}: ${message.message}`)
        return
      }
      if (message.kind === 'noticed') {
        const { notice, text } = message
        this.#onEvent({ event: 'noticed', replica: id, notice, text })
        return
      }
      clearTimeout(late)
      if (this.#state === 'starting') this.#state = 'running'
      if (child.connected) child.send({ kind: 'campaign', group: PLAY_GROUP } satisfies SupervisorMessage, () => {})
      const ms = performance.now() - this.#startedAtMs
      this.#onEvent({ event: 'ready', replica: id, pid: child.pid ?? 0, ms: Math.round(ms) })
      on.ready()
    })
    if (child.stderr !== null) {
      createInterface({ input: child.stderr }).on('line', (line) => {
        said = line
        this.#onEvent({ event: 'said', replica: id, line })
      })
    }
    child.once('close', (code, signal) => {
      clearTimeout(late)
      this.#child = undefined
      const end = signal ?? `exit code ${code}`
      const why = this.#failure?.message ?? spawnProblem?.message ?? (said === '' ? end : `${end}: ${said}`)
      if (this.#stopping || this.isLeaving) {
        this.#state = 'stopped'
        this.#onEvent({ event: 'ended', replica: id, why })
      } else on.ended(why)
      this.#whenGone()
    })
  }

  readonly #again = (why: string): void => {
    if (this.#state === 'killed') {
      this.#onEvent({ event: 'ended', replica: this.#plan.id, why })
      return
    }
    if (performance.now() - this.#startedAtMs > HEALTHY_MS) this.#deaths = 0
    const restartMs = Math.min(RESTART_MS_MAX, RESTART_MS_MIN * 2 ** this.#deaths)
    this.#deaths++
    this.#state = 'waiting'
    this.#onEvent({ event: 'died', replica: this.#plan.id, why, restartMs })
    this.#restart = setTimeout(() => this.#spawnAgain(), restartMs)
  }

  #spawnAgain(): void {
    this.#restarts++
    this.#spawn({ ready: () => {}, ended: this.#again })
  }
}
