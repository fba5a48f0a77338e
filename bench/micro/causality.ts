/**
 * Assigning dots, merging and joining: what causality costs a put and a read.
 */
import { joinContexts, withDot } from '../../src/core/model/records/causal-context.ts'
import { deltaOf, EMPTY_RECORD, mergeAt, mergeDotted, assign } from '../../src/core/model/records/dotted-record.ts'
import { digestOf, mergeRecords } from '../../src/core/model/records/merge.ts'
import { ACTOR, AT, LWW, OP, SETTLED, VALUE, type Task } from './tasks.ts'

const BLIND = { op: OP + 1, at: AT + 1, value: VALUE, context: EMPTY_RECORD.context }
const INFORMED = { ...BLIND, context: SETTLED.context }
const DELTA = assign(SETTLED, ACTOR, INFORMED)
const CONCURRENT = assign(SETTLED, ACTOR, { ...BLIND, op: OP + 2 })
const CONFLICT = mergeDotted(SETTLED, CONCURRENT)
/** The replica that assigned the dot of the sibling in `SETTLED`. */
const HOME = SETTLED.siblings[0].actor
const NEXT_DOT = { actor: ACTOR, counter: 41 }
const NEWER_LWW = { ...LWW, at: AT + 1 }

export const causalityTasks: readonly Task[] = [
  { name: 'assign, first write of a key', run: () => assign(EMPTY_RECORD, ACTOR, BLIND) },
  { name: 'assign, overwriting one sibling', run: () => assign(SETTLED, ACTOR, INFORMED) },
  { name: 'delta of a known dot', run: () => deltaOf(INFORMED, NEXT_DOT) },
  { name: 'merge a delta that overwrites', run: () => mergeDotted(SETTLED, DELTA) },
  {
    name: 'merge a delta that overwrites, at the home of what it replaces',
    run: () => mergeAt(HOME, SETTLED, DELTA),
  },
  { name: 'merge a concurrent delta', run: () => mergeDotted(SETTLED, CONCURRENT) },
  { name: 'merge two siblings with one', run: () => mergeDotted(CONFLICT, DELTA) },
  { name: 'merge lww', run: () => mergeRecords(LWW, NEWER_LWW) },
  { name: 'join contexts of three actors', run: () => joinContexts(SETTLED.context, DELTA.context) },
  { name: 'add a dot to a context', run: () => withDot(SETTLED.context, NEXT_DOT) },
  { name: 'digest, siblings', run: () => digestOf(SETTLED) },
  { name: 'digest, lww', run: () => digestOf(LWW) },
]
