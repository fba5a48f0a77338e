/** Hides what an address can carry for a proxy in front of a replica: a user with a password, and a query with a token. */

const ADDRESS = /\bwss?:\/\/\S+/gi
/** Punctuation of the sentence around an address. */
const END = /[.,;:)"']*$/

/** For text that was given as an address, whether or not it is one. */
export function redactAddress(text: string): string {
  return text.replace(/^(.*?:\/\/|(?=[^@]*:)).*@/s, '$1***@').replace(/([?#]).+/s, '$1***')
}

/** For a message that may contain addresses of replicas. */
export function redact(message: string): string {
  if (!message.includes('://')) return message
  return message.replaceAll(ADDRESS, (word) => {
    const end = word.search(END)
    return redactAddress(word.slice(0, end)) + word.slice(end)
  })
}
