/**
 * The author of a version, as a short text that is stored with it: the coordinator's id, and the session's after a
 * slash.
 *
 * A record must identify its author wherever it is read, also after the coordinator is gone. So the text is stored, and
 * not a number that needs a table. It is not part of the causal state.
 */

/** The coordinator and session of a write. */
export interface Author {
  /** The id of the node or client that ran the operation. */
  readonly coordinator: string
  /** The session's id, if the write used a session. */
  readonly session: string | undefined
}

/** Two ids of up to 64 characters and a slash. */
export const AUTHOR_LENGTH_MAX = 129

const SLASH = '/'

export function authorText({ coordinator, session }: Author): string {
  return session === undefined ? coordinator : `${coordinator}${SLASH}${session}`
}

/** Undoes `authorText`. */
export function parseAuthor(text: string): Author {
  const at = text.indexOf(SLASH)
  return at < 0
    ? { coordinator: text, session: undefined }
    : { coordinator: text.slice(0, at), session: text.slice(at + 1) }
}
