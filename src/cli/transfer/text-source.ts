/**
 * The text of a file of any size, piece by piece: decompressed, decoded, and with `\n` between lines.
 */
import { isUtf8 } from 'node:buffer'
import { createReadStream } from 'node:fs'
import { PassThrough, Readable } from 'node:stream'
import { TextDecoder } from 'node:util'
import { createGunzip } from 'node:zlib'
import { invalid } from '../../core/base/errors.ts'
import { encodingOf } from '../../http/json/text-encoding.ts'
import { faultAt } from './incoming.ts'

const CHUNK_BYTES = 256 * 1024
/** Enough to tell how a file is compressed and encoded. */
const HEAD_BYTES = 4
const NEWLINE = 0x0a

/**
 * Reads the standard input for `-`. Without `encoding` the text is in UTF-8 or UTF-16. Throws `QUORATE_INVALID_OPTION`
 * with the line where the file ends too early or is in another encoding.
 */
export async function* textOf(file: string, encoding: string | undefined): AsyncGenerator<string> {
  let decoder: TextDecoder | undefined
  let line = 1
  let held = ''
  for await (const bytes of unzipped(bytesOf(file), () => line)) {
    decoder ??= new TextDecoder(encoding ?? encodingOf(bytes), { fatal: true })
    const text = held + decoded(decoder, bytes, line)
    // A line end may be cut in two.
    held = text.endsWith('\r') ? '\r' : ''
    const lines = withNewlines(held === '' ? text : text.slice(0, -1))
    line += newlinesIn(lines)
    yield lines
  }
  try {
    yield withNewlines(held + (decoder?.decode() ?? ''))
  } catch {
    throw faultAt(line, 'the file ends in the middle of a character')
  }
}

function withNewlines(text: string): string {
  return text.includes('\r') ? text.replaceAll(/\r\n?/g, '\n') : text
}

export function newlinesIn(text: string): number {
  let count = 0
  for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) count++
  return count
}

function decoded(decoder: TextDecoder, bytes: Buffer, line: number): string {
  try {
    return decoder.decode(bytes, { stream: true })
  } catch {
    const { encoding } = decoder
    if (encoding !== 'utf-8') throw faultAt(line, `what follows is not in ${encoding}`)
    const advice = 'save the file as UTF-8, or name its encoding, for example --encoding windows-1252'
    throw faultAt(line + linesBeforeFault(bytes), `this line is not in UTF-8: ${advice}`)
  }
}

/** How many whole lines of UTF-8 come first. Characters that are cut off at the ends are left out of it. */
function linesBeforeFault(bytes: Buffer): number {
  let begin = 0
  while (begin < 3 && ((bytes[begin] ?? 0) & 0xc0) === 0x80) begin++
  for (let lines = 0; ; lines++) {
    const end = bytes.indexOf(NEWLINE, begin)
    if (end < 0 || !isUtf8(bytes.subarray(begin, end))) return lines
    begin = end + 1
  }
}

/** The first piece is long enough to look at. */
async function* bytesOf(file: string): AsyncGenerator<Buffer> {
  const stream = file === '-' ? process.stdin : createReadStream(file, { highWaterMark: CHUNK_BYTES })
  let head: Buffer | undefined = Buffer.alloc(0)
  try {
    for await (const chunk of stream as AsyncIterable<Buffer>) {
      if (head === undefined) yield chunk
      else {
        head = Buffer.concat([head, chunk])
        if (head.length < HEAD_BYTES) continue
        yield head
        head = undefined
      }
    }
  } catch (error) {
    throw invalid(`${file} cannot be read: ${(error as Error).message}`)
  }
  if (head !== undefined && head.length > 0) yield head
}

async function* unzipped(chunks: AsyncGenerator<Buffer>, line: () => number): AsyncGenerator<Buffer> {
  const first = await chunks.next()
  if (first.done === true) return
  const whole = (async function* () {
    yield first.value
    yield* chunks
  })()
  if (first.value[0] === 0x1f && first.value[1] === 0x8b) yield* gunzipped(whole, line)
  else yield* whole
}

/** A stream that fails drops what it holds, so the data goes on to one that only ends. */
async function* gunzipped(chunks: AsyncIterable<Buffer>, line: () => number): AsyncGenerator<Buffer> {
  const source = Readable.from(chunks)
  const gunzip = createGunzip({ chunkSize: CHUNK_BYTES })
  const data = new PassThrough()
  let problem: NodeJS.ErrnoException | undefined
  const end = (error: Error): void => {
    problem = error
    data.end()
  }
  source.on('error', end)
  gunzip.on('error', end)
  source.pipe(gunzip).pipe(data)
  try {
    yield* data as AsyncIterable<Buffer>
  } finally {
    source.destroy()
  }
  if (problem === undefined) return
  const { code, message } = problem
  if (code === 'Z_BUF_ERROR') throw faultAt(line(), 'the compressed file is cut off here')
  if (code?.startsWith('Z_') === true) throw faultAt(line(), `the compressed file is damaged here (${message})`)
  throw problem
}
