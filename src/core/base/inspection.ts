/**
 * What `console.log` of Node.js shows of objects whose fields are getters. It would find them empty.
 */
import { errorFrom } from './shape.ts'

/** Node.js calls the method of this name. The symbol is in the registry of all, so nothing of Node.js is imported. */
const INSPECT = Symbol.for('nodejs.util.inspect.custom')

/** Shows objects of this class as their `toJSON` has them. If that throws, as for a damaged value, the error is shown. */
export function showAsJson(type: { readonly prototype: { toJSON(): object } }): void {
  const value = function (this: { toJSON(): object }): object {
    try {
      return this.toJSON()
    } catch (thrown) {
      return { error: errorFrom(thrown) }
    }
  }
  Object.defineProperty(type.prototype, INSPECT, { value })
}
