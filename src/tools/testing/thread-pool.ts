/**
 * Makes work on Node's thread pool take no virtual time, and end in the order in which it began.
 *
 * Modules keep `scrypt` or `gzip` from when they were loaded, so replacing those functions would miss most calls. An async hook
 * sees the native object of each job instead. Node.js calls `run` on those of `node:crypto`, which report to `ondone` or, from
 * Node.js 26 on, may return a promise. It calls `write` on those of `node:zlib`, which report to `onerror` or to the callback of
 * their `init`.
 */
import { createHook } from 'node:async_hooks'
import { isPromise } from 'node:util/types'
import { bound } from '../../runtime/async-context.ts'
import type { VirtualProcess } from '../virtual/process.ts'

type Method = (this: unknown, ...given: unknown[]) => unknown
type Native = Partial<Record<'run' | 'ondone' | 'init' | 'write' | 'onerror', Method>>

/** Takes what the job has to call, now that it has ended. */
type JobEnd = (callback: () => void) => void

const CRYPTO_JOB = /^[A-Z0-9]+REQUEST$/
const PASSWORD_ADDON = /^(bcrypt|argon2):/

/** Call it for each async resource that code in a virtual process creates. */
export function takeOverJob(owner: VirtualProcess, made: { id: number; type: string; resource: object }): void {
  if (made.type === 'ZLIB') takeOverZlib(owner, made.resource)
  else if (CRYPTO_JOB.test(made.type)) takeOverCrypto(owner, made.resource)
  else if (PASSWORD_ADDON.test(made.type)) awaitAddon(owner, made.id)
}

/** The callback gets its place among the tasks now, and no task runs until the job has ended. */
function beginJob(owner: VirtualProcess): JobEnd {
  const { scheduler } = owner.hardware
  const release = scheduler.hold()
  let run: () => void
  scheduler.at(scheduler.nowUs, () => owner.dispatch('io', run))
  return (callback) => {
    run = bound(callback)
    release()
  }
}

function takeOverCrypto(owner: VirtualProcess, job: Native): void {
  const { run } = job
  if (run === undefined) return
  job.run = (...given) => {
    const result = run.apply(job, given)
    if (isPromise(result)) return settledInTurn(result, beginJob(owner))
    const { ondone } = job
    // A synchronous job has no callback.
    if (ondone === undefined) return result
    const end = beginJob(owner)
    job.ondone = (...results) => end(() => ondone.apply(job, results))
    return result
  }
}

function settledInTurn(job: Promise<unknown>, end: JobEnd): Promise<unknown> {
  return new Promise((resolve) => {
    const ended = (): void => end(() => resolve(job))
    job.then(ended, ended)
  })
}

function takeOverZlib(owner: VirtualProcess, handle: Native): void {
  const { init, write } = handle
  let end: JobEnd | undefined
  let hasWritten = false
  const deferred =
    (callback: Method | undefined): Method =>
    (...results) => {
      const [ended, call] = [end, (): unknown => callback?.apply(handle, results)]
      end = undefined
      return ended === undefined ? call() : ended(call)
    }
  handle.init = (...given) =>
    init?.apply(
      handle,
      given.map((one) => (typeof one === 'function' ? deferred(one as Method) : one)),
    )
  handle.write = (...given) => {
    if (!hasWritten) Object.assign(handle, { onerror: deferred(handle.onerror) })
    hasWritten = true
    write?.apply(handle, given)
    end = beginJob(owner)
  }
}

/** The callback of an addon cannot be deferred, so time only waits for it. */
function awaitAddon({ hardware }: VirtualProcess, id: number): void {
  const release = hardware.scheduler.hold()
  const hook = createHook({
    after: (ended) => {
      if (ended !== id) return
      hook.disable()
      release()
    },
  }).enable()
}
