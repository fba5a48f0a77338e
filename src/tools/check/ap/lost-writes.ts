/** Checks the final state after healing: no acknowledged write is lost, and nothing overwritten is back. */
import type { History } from '../history/history.ts'
import { indexOf, nameOf, titleOf, valuesOf, type HistoryIndex, type JudgeOptions } from './history-index.ts'
import type { Answer, KeyHistory } from './key-history.ts'
import { knowledgeOf, type Knowledge } from './knowledge.ts'
import { anyAck, play, strictAck } from './timeline.ts'
import { CheckerFindings, type Verdict } from '../history/verdict.ts'

/**
 * Siblings: every final of a key shows every acknowledged put, or something that saw it, unless a delete that saw it
 * may have happened. That is a little stricter than "unless something that saw it may have happened": an overwriting
 * put in doubt that appears nowhere is no excuse, since the replica that removed the old value held the new one. A put
 * that an acknowledged write saw is checked through that write alone.
 *
 * `lww`: no final shows a put, or an absence from a delete or from the start, that is certainly older than an
 * acknowledged write.
 *
 * Rule `lost`. `checked` counts finals of keys with acknowledged writes.
 */
export function checkNoLostWrites(history: History | HistoryIndex, options?: JudgeOptions): Verdict {
  const index = indexOf(history, options)
  const findings = new CheckerFindings()
  for (const key of index.keys) {
    const acknowledged = knowledgeOfAcknowledged(index, key)
    if (acknowledged.isEmpty) continue
    findings.count(key.finals.length)
    for (const final of key.finals) {
      for (const write of acknowledged.missedBy(final)) {
        const message = `${titleOf(final)} shows ${valuesOf(final)}, without ${nameOf(write)} or anything newer`
        findings.add({ rule: 'lost', key: key.key, message, lines: [...final.lines, ...write.lines] })
      }
    }
  }
  return findings.verdict()
}

/**
 * A replaced value is not shown by a strict read that began after the replacing write's strict acknowledgement, nor by
 * any final once that write was acknowledged at all. This includes deletes: a deleted value stays deleted.
 *
 * Rule `resurrected`. `checked` counts strict reads and finals with an acknowledged write before them.
 */
export function checkNoResurrection(history: History | HistoryIndex, options?: JudgeOptions): Verdict {
  const index = indexOf(history, options)
  const findings = new CheckerFindings()
  for (const key of index.keys) {
    const judge = (knowledge: Knowledge, answer: Answer): void => {
      if (knowledge.isEmpty) return
      findings.count(1)
      for (const { shown, by } of knowledge.supersededIn(answer)) {
        const message = `${titleOf(answer)} shows ${nameOf(shown)} after ${nameOf(by)} had replaced it`
        const lines = [...answer.lines, ...shown.lines, ...by.lines]
        findings.add({ rule: 'resurrected', key: key.key, message, lines })
      }
    }
    const strict = knowledgeOf(index, key)
    const cast = { reads: key.gets.filter((get) => get.strict), writes: key.writes, ackRankOf: strictAck }
    play(cast, { readStarts: (read) => judge(strict, read), writeEnds: (write) => strict.learn(write, true) })
    const acknowledged = knowledgeOfAcknowledged(index, key)
    for (const final of key.finals) judge(acknowledged, final)
  }
  return findings.verdict()
}

function knowledgeOfAcknowledged(index: HistoryIndex, key: KeyHistory): Knowledge {
  const knowledge = knowledgeOf(index, key)
  play({ reads: [], writes: key.writes, ackRankOf: anyAck }, { writeEnds: (write) => knowledge.learn(write, true) })
  return knowledge
}
