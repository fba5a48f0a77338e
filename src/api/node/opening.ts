/** Opens a store in the background, so that its timers and sockets do not keep the context of the request that opened it. */
import { bound, CallContext, inBackground } from '../../runtime/async-context.ts'

/** The functions that an opening calls. */
const CALLED = ['discover', 'onWaiting']

/** They run in the caller's context until the store is open, and in none when it calls them again later. */
export function opening<Options, Opened>(
  options: Options,
  open: (options: Options) => Promise<Opened>,
): Promise<Opened> {
  const caller = new CallContext()
  return inBackground(async () => {
    try {
      const functions = CALLED.flatMap((name) => {
        const given: unknown = Reflect.get(Object(options) as object, name)
        return typeof given === 'function' ? [[name, bound(given as () => unknown, caller)] as const] : []
      })
      return await open(functions.length === 0 ? options : { ...options, ...Object.fromEntries(functions) })
    } finally {
      caller.end()
    }
  })
}
