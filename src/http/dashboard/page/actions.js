/** Sends the actions of the user to the server. */

/**
 * @param {string} name
 * @param {object} body
 * @returns {Promise<Record<string, any>>} what it answers; rejects with its own words when it refuses.
 */
export async function pull(name, body) {
  const response = await fetch(`admin/${name}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  })
  const answer = await response.json()
  if (!response.ok) throw Object.assign(new Error(answer.message ?? response.statusText), { code: answer.code })
  return answer
}

/** @type {(words: string) => void} */
let tell = () => {}

/**
 * Where a failed `act` is told.
 * @param {(words: string) => void} listener
 */
export function onRefusal(listener) {
  tell = listener
}

/**
 * For clicks, which wait for nothing.
 * @param {string} name
 * @param {object} body
 */
export function act(name, body) {
  tell('')
  void pull(name, body).catch((/** @type {Error} */ { message }) => tell(message))
}
