/**
 * Opens a store apart from the circumstances of its caller. Its timers and sockets do not keep the context of the request that opened it,
 * and its data directory does not follow `process.chdir`.
 */
import path from 'node:path'
import { bound, CallContext, inBackground } from '../../runtime/async-context.ts'
import { warnOfFakeTimers } from '../../runtime/system/fake-timers.ts'

/** The functions that an opening calls. */
const CALLED = ['discover', 'onWaiting']

/** They run in the caller's context until the store is open, and in none when it calls them again later. */
export function opening<Options, Opened>(
  options: Options,
  open: (options: Options) => Promise<Opened>,
): Promise<Opened> {
  const caller = new CallContext()
  const optionOf = (name: string): unknown => Reflect.get(Object(options) as object, name)
  return inBackground(async () => {
    try {
      const replaced: Record<string, unknown> = {}
      for (const name of CALLED) {
        const given = optionOf(name)
        if (typeof given === 'function') replaced[name] = bound(given as () => unknown, caller)
      }
      const dataDir = optionOf('dataDir')
      if (typeof dataDir === 'string' && dataDir !== '' && !path.isAbsolute(dataDir))
        replaced['dataDir'] = path.resolve(dataDir)
      warnOfFakeTimers()
      return await open(Object.keys(replaced).length === 0 ? options : { ...options, ...replaced })
    } finally {
      caller.end()
    }
  })
}
