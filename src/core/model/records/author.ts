/**
 * The author of a version, as a short text that is stored with it: the coordinator's id, and the session's after a
 * slash.
 *
 * A record must identify its author wherever it is read, also after the coordinator is gone. So the text is stored, and
 * not a number that needs a table. It is not part of the causal state.
 */

export interface Author {
  /** The id of the node or client that ran the operation. */
  readonly coordinator: string
  /** The session's id, if the write used a session. */
  readonly session: string | undefined
}

/** Two ids of up to 64 characters and a slash. */
export const AUTHOR_LENGTH_MAX = 129

const SLASH = '/'

/** Begins the rank of a version, if it has one (rank.ts). No id contains it. */
export const RANK_MARK = '~'

/** Stands in place of the session in a version that only gives a value another expiry. No id contains it. */
export const RENEWAL = '!'

export function isRenewal(by: string | undefined): boolean {
  return by !== undefined && withoutRank(by).endsWith(RENEWAL)
}

export function withoutRank(text: string): string {
  const at = text.indexOf(RANK_MARK)
  return at < 0 ? text : text.slice(0, at)
}

export function authorText({ coordinator, session }: Author): string {
  return session === undefined ? coordinator : `${coordinator}${SLASH}${session}`
}

export function parseAuthor(stored: string): Author {
  const text = withoutRank(stored)
  const at = text.indexOf(SLASH)
  if (at < 0) return { coordinator: text, session: undefined }
  return { coordinator: text.slice(0, at), session: isRenewal(text) ? undefined : text.slice(at + 1) || undefined }
}
