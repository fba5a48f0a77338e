/** Decodes files and request bodies: UTF-8, or what their byte-order mark says. */

/** The text without its byte-order mark. Throws a `TypeError` if the bytes are not in that encoding. */
export function decodeText(bytes: Uint8Array): string {
  return decoderFor(bytes).decode(bytes)
}

/** @param named the encoding of bytes without a mark */
export function decoderFor([first, second, third]: Uint8Array, named = 'utf-8'): InstanceType<typeof TextDecoder> {
  const isUtf8 = first === 0xef && second === 0xbb && third === 0xbf
  const marked = first === 0xff && second === 0xfe ? 'utf-16le' : first === 0xfe && second === 0xff ? 'utf-16be' : named
  return new TextDecoder(isUtf8 ? 'utf-8' : marked, { fatal: true })
}
