/** Which bytes a name may have. They are checked four at a time, so a byte must not hide its neighbour. */
import { expect, test } from 'vitest'
import { isPrintable } from '../../../../src/runtime/codec/names.ts'

test.for([1, 2, 3, 4, 5])('isPrintable: any two bytes at offset %i pass exactly if both are printable', (offset) => {
  const bytes = Uint8Array.from(Buffer.from(' !~!~!~ '))
  const view = new DataView(bytes.buffer)
  const wrong: number[] = []
  for (let pair = 0; pair < 0x1_00_00; pair++) {
    view.setUint16(offset, pair)
    const isExpected = /^[!-~]+$/.test(String.fromCharCode(pair >> 8, pair & 0xff))
    if (isPrintable(view, 1, 7) !== isExpected) wrong.push(pair)
  }
  expect(wrong).toEqual([])
})
