/** The files that decide whether stored data is deleted, overwritten or skipped, and why the search does not reach some of their branches. */

export interface Branch {
  readonly file: string
  readonly function: string
  /** Its first characters, with its condition. */
  readonly text: string
}

export const DATA_FILES =
  /^src\/core\/(?:tombstones\/|dots\/erased-dots|hints\/hint-store|offers\/(?:leftovers|hint-offers|offer-receiver|verdicts)|ap\/record-merger|registers\/acceptors|registry\/record-eraser|model\/records\/(?:tombstone|merge|dotted-record|lww-record|register-record|returning))/

/** Each pattern is tried on `file function: text`. The bundler can append digits to a name. The first reason that fits applies. */
const REASONS: Readonly<Record<string, readonly RegExp[]>> = {
  'No run damages a record or fails a read of a disk.': [
    /\bcatch\b/,
    /paged: if \(page\d* === void 0\)/,
    /\.damaged\b/,
    /diskReads/,
  ],
  'No run has data or processes of an older release.': [
    /ALL_REGISTERS|SHARED_KEY|UNRECORDED/,
    /#state === "unknown"/,
    /#hasGap/,
  ],
  'No run turns collection off with horizonMs: 0. Such a replica deletes nothing.': [
    /#isOff|horizonMs === 0|ageMsMax === Infinity/,
  ],
  'It refuses or ignores a message that no process of a run sends, and changes nothing.': [
    /bad-owner|wrongKind|wrong-kind|offered twice|#whyNot: if \(owner === index/,
    /collection-round.ts answered/,
  ],
  'It needs more data than a run has: several pages of one walk, or a limit on bytes, keys or counters.': [
    /hintBytesMax|PAGE_BYTES|ASKED_MAX|LAG_MAX|REPLACED_MAX|LARGE_BYTES|#needsWalk/,
    /pass\.after = (?:entries|lastKeyOf)/,
    /dotted-record.ts (?:ordinalIn|recalled)/,
  ],
  'It only waits for a page or an answer, or drops a late one. The walk goes on later.': [
    /\.expects\(|isWaiting|#scanAtMs|PAUSE_BEATS_MAX|pass\.purpose/,
    /paged: if \((?:pass === void 0|scan\.keyspace !== void 0)/,
    /record-eraser.ts tick: if \(page/,
    /tombstone-gc.ts answered/,
  ],
  'It takes an older copy that counts as confirmed, alone or beside another. No law holds then, so stories/repair/returns.test.ts has those.':
    [/#showsLostWrite|return "conflict"|=== "conflict"/],
  'A drop, a move or a delete has to overtake one message or page. It then leaves the record as it is.': [
    /mergeOffered: if \(definition\d* === void 0|does not know the keyspace|the key has moved|replies\.length === 0/,
    /#heldMs: if \((?:digest !== 0|definition\d* === void 0)|#offer: if \(this\.#pass !== pass|drop: if \(bytes === 0/,
    /#free: if \((?:record\d* === void 0|proofs\.upToMs === -Infinity)/,
    /expired-registers.ts tick: if \(definition\d* === void 0/,
  ],
  'A hint has to be hours old by the clock of its holder, or over a limit. The write is then refused, and nothing is stored.':
    [/hint-too-old|hint-store.ts store: if \(wrong|record-merger.ts merge: if \(refusal\d* !== void 0/],
  'An offer has to reach a replica that cannot take it now. The sender then keeps its copy.': [
    /offer-receiver.ts answer: if \(closed/,
  ],
  'A repair has to overtake the write that it copies. It only chooses the answer to that write.': [
    /besideOf: return earlier/,
  ],
  'A full disk has to meet a register in the midst of a round. It only decides whether that round is refused.': [
    /needsRoom: /,
  ],
  'Anti-entropy has to bring a state below a promise. It only starts a repair, as the mutant stuck-register-unrepaired checks.':
    [/takeOver: .*kind: "stuck"/],
  'A scene aims at it, and misses in some blocks of 30 runs.': [
    /isInConflict: return|addsProposal|collectedUpTo === void 0|source === "probe"|source !== "operator"|it has just started/,
    /awaitsDebtor|scanFoundNone|loaded: for|#begin: if \(round\.isOver|#erase: if \(record/,
  ],
  'Only a real disk, or a report, asks for it.': [/ isDue:|readStamp|step\.logs\.push/],
}

export function reasonFor({ file, function: name, text }: Branch): string | undefined {
  return Object.keys(REASONS).find((reason) =>
    REASONS[reason]?.some((pattern) => pattern.test(`${file} ${name}: ${text}`)),
  )
}
