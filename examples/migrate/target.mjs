// The half that both programs share: writes keys into a map, and lists those that it cannot copy.
import { isUtf8 } from 'node:buffer'
import { open } from 'quorate'

const PROGRESS_MS = 2_000

/**
 * Text stays text, and all other bytes stay bytes.
 *
 * @param {Buffer} bytes
 */
export function textOrBytes(bytes) {
  return isUtf8(bytes) ? bytes.toString() : bytes
}

/**
 * @typedef {{ value: unknown, expiresAtMs?: number | undefined }} Found
 * @typedef {(key: Buffer, read: () => Promise<Found | undefined>) => Promise<void>} Copy
 */

/**
 * Calls `copyAll` with the URL of the command line, and with a function that copies one key. That function's `read` resolves to
 * `undefined` if the key has gone meanwhile, and throws if it cannot be copied.
 *
 * @param {string} example a URL for the usage line
 * @param {(url: string, copy: Copy) => Promise<void>} copyAll
 */
export async function migrate(example, copyAll) {
  const [url, name] = process.argv.slice(2)
  if (url === undefined || name === undefined || url.startsWith('-')) {
    console.error(`Usage: node ${process.argv[1]} ${example} MAP`)
    process.exit(2)
  }
  const opened = open().then((store) => ({ store, map: store.map(name) }))
  const { store, map } = await opened.catch((error) => {
    console.error(`copied nothing: ${error.message}`)
    process.exit(1)
  })
  let [copied, leftOut] = [0, 0]

  /** @type {Copy} */
  async function copy(key, read) {
    try {
      if (!isUtf8(key)) throw new Error('its name is not UTF-8')
      const found = await read()
      const ttlMs = (found?.expiresAtMs ?? Infinity) - Date.now()
      if (found === undefined || ttlMs <= 0) return
      await map.set(key.toString(), found.value, { ttlMs })
      copied++
    } catch (error) {
      leftOut++
      const shown = isUtf8(key) ? JSON.stringify(key.toString().slice(0, 200)) : `0x${key.toString('hex')}`
      console.error(`not copied: ${shown}: ${/** @type {Error} */ (error).message}`)
    }
  }

  const progress = setInterval(() => console.error(`${copied} keys so far`), PROGRESS_MS)
  try {
    await copyAll(url, copy)
    console.log(`copied ${copied} keys into ${name}${leftOut > 0 ? `, and left out ${leftOut}` : ''}`)
    process.exitCode = leftOut > 0 ? 1 : 0
  } catch (error) {
    console.error(`stopped after ${copied} keys: ${/** @type {Error} */ (error).message}`)
    process.exitCode = 1
  } finally {
    clearInterval(progress)
    await store.close()
  }
}
