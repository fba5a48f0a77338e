/**
 * Keys and values as they are printed for people. Both can hold anything, also what a terminal would obey.
 */

/** Lines and columns end at some of them, and terminals take others for commands. */
const CONTROL = /\p{Cc}/u
/** The controls that JSON leaves as they are: DEL, and those that are an escape sequence in one character. */
const BARE_IN_JSON = /[\u007F-\u009F]/g
/** What a shell takes as it is, and the command line for no option. */
const PLAIN_WORD = /^\w[\w@%+:,./-]*$/

/** The key in one line. One with control characters is written as a JSON string. */
export function keyText(key: string): string {
  return CONTROL.test(key) ? withoutControls(JSON.stringify(key)) : key
}

/** The key in a command that can be pasted, or `KEY` where it would need quotes. */
export function keyWord(key: string): string {
  return PLAIN_WORD.test(key) ? key : 'KEY'
}

/** The same JSON without control characters in its strings. */
export function withoutControls(json: string): string {
  return json.replace(BARE_IN_JSON, (control) => `\\u00${control.charCodeAt(0).toString(16)}`)
}
