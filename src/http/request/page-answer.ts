/**
 * A page of entries as one JSON answer, which says where the next page begins.
 */
import type { Answer } from './answer.ts'

/** The caller asks for one entry more than `limit`, so that the last page is known to be the last. */
export async function pageAnswer(
  entries: AsyncIterable<{ readonly key: string; readonly text: string }>,
  { limit, charsMax }: { readonly limit: number; readonly charsMax: number },
): Promise<Answer> {
  const texts: string[] = []
  let chars = 0
  let last: string | undefined
  let next: string | undefined
  for await (const { key, text } of entries) {
    if (texts.length === limit || chars > charsMax) {
      next = last
      break
    }
    texts.push(text)
    chars += text.length
    last = key
  }
  const tail = next === undefined ? '' : `,"next":${JSON.stringify(next)}`
  const body = `{"entries":[${texts.join(',')}]${tail}}\n`
  return { status: 200, body, contentType: 'application/json', headers: {} }
}
