/**
 * One anti-entropy session between two replicas over a link that loses nothing, counted.
 */
import { membershipOf } from '../../src/core/model/membership/membership.ts'
import { AntiEntropySession, SessionStep, type SessionProgress } from '../../src/core/anti-entropy/session.ts'
import { SESSION_LIMITS, SessionResponder } from '../../src/core/anti-entropy/session-responder.ts'
import { CopyWindow } from '../../src/core/peers/copy-window.ts'
import { lookUpIn, type Lookup } from '../../src/core/model/hash-tree/record-lookup.ts'
import { SharedPartitions } from '../../src/core/anti-entropy/shared-partitions.ts'
import type { VastReplica } from './vast-replica.ts'

const MEMBERS = membershipOf(['a', 'b', 'c'].map((id) => ({ id, zone: '' })))

/** Replica `a` asks, replica `b` answers. Throws when they do not come to an end. */
export function converse(
  a: VastReplica,
  b: VastReplica,
  watch: (progress: SessionProgress) => void = () => {},
): SessionProgress {
  let id = 0
  const limits = SESSION_LIMITS
  const responder = new SessionResponder({
    hashTrees: b.hashTrees,
    sharing: new SharedPartitions(MEMBERS, 1),
    limits,
    definitionsHash: () => 0,
  })
  const exchange = new AntiEntropySession({
    hashTrees: a.hashTrees,
    sharing: new SharedPartitions(MEMBERS, 0),
    peer: 1,
    limits,
    nextId: () => ++id,
    definitionsHash: () => 0,
    asOf: () => 0,
    ageMsMax: Infinity,
    window: new CopyWindow({ sizeBytesMax: 0 }),
    timeoutMs: 1000,
    attemptsMax: 1,
    pace: (_, nowMs) => nowMs,
  })
  const step = new SessionStep()
  exchange.begin(0, step)
  while (step.outcome === undefined) {
    for (const write of step.merges) a.merge(write)
    watch(exchange.progress)
    const { question, lookup } = step
    step.clear()
    if (lookup !== undefined) {
      exchange.lookupDone(lookUpIn(a, lookup), 0, step)
    } else if (question !== undefined) {
      const plan = responder.plan(question, 0)
      for (const write of plan.merges) b.merge(write)
      const answer = plan.kind === 'ready' ? plan.answer : plan.answerWith(lookUpIn(b, plan.lookup as Lookup))
      exchange.answered(answer, 0, step)
    } else {
      throw new Error('the session waits for nothing')
    }
  }
  for (const write of step.merges) a.merge(write)
  if (step.outcome !== 'done') throw new Error(`the session ended with ${step.outcome}`)
  return exchange.progress
}
