/**
 * What a power cut leaves of a write: each sector has the new bytes, or those from before.
 */

const SECTOR_BYTES = 512

/** Whether these bytes of a file are all zero within one of their sectors, as where that was never written. */
export function hasBlankSector(
  file: Buffer,
  { start, end }: { readonly start: number; readonly end: number },
): boolean {
  for (let from = start; from < end;) {
    const to = Math.min(end, from - (from % SECTOR_BYTES) + SECTOR_BYTES)
    if (file.subarray(from, to).every((byte) => byte === 0)) return true
    from = to
  }
  return false
}
