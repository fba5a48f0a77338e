/**
 * The order of keys: by code point, like their UTF-8 bytes on disk.
 *
 * JavaScript's `<` compares UTF-16 code units, which puts U+E000..U+FFFF after the supplementary planes.
 */

/** Ranks surrogates above the rest of the basic plane, so that code units compare like code points. */
function rank(unit: number): number {
  if (unit < 0xd800) return unit
  return unit < 0xe000 ? unit + 0x2000 : unit - 0x800
}

/** Negative if `a` sorts before `b`, 0 if they are equal, positive if it sorts after. */
export function compareKeys(a: string, b: string): number {
  const shared = Math.min(a.length, b.length)
  for (let i = 0; i < shared; i++) {
    const left = a.charCodeAt(i)
    const right = b.charCodeAt(i)
    if (left !== right) return rank(left) - rank(right)
  }
  return a.length - b.length
}
