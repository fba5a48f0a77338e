/**
 * The actions of the explorer. Each checks its arguments, since every program on this machine can call it.
 */
import { invalid } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import type { BothAnswers, Question } from './explorer-calls.ts'
import { STEPS, type Story } from './explorer-story.ts'
import type { QuorumStory } from './quorum-story.ts'
import type { Supervisor } from './supervisor.ts'

/** The part of the explorer that the actions use. */
export interface Stage {
  readonly supervisor: Supervisor
  readonly story: Story
  readonly quorumStory: QuorumStory
  /** The key whose copies are shown. */
  key: string
  ask(via: string, question: Question): Promise<BothAnswers>
  visit(replica: string): { readonly token: number }
  steady(via: string | undefined): void
  /** Makes calls for a few seconds, and says what other quorums would do to them. */
  advise(): Promise<object>
  /** Adds a replica to the cluster. */
  add(): Promise<object>
  remove(id: string): Promise<object>
  /** Replaces the process of a replica. */
  replace(id: string): Promise<object>
  readonly emit: (event: {
    readonly kind: string
    readonly replica?: string
    readonly [field: string]: unknown
  }) => void
}

type Action = (body: unknown) => Promise<object>
type Fields = Readonly<Record<string, unknown>>

const SLOW_MS = 400
const DELAY_MS_MAX = 10_000
const TEXT_MAX = 64
const CALL_MS = 2_500
const ACTIONS = ['kill', 'pause', 'revive'] as const
const LINK_STATES = ['open', 'cut', 'slow'] as const
const LEVELS = ['one', 'two', 'three', 'quorum', 'all'] as const
/** All other actions end the story of quorums, since they need or change the links that it cuts. */
const BESIDE_QUORUMS: ReadonlySet<string> = new Set(['quorum', 'key', 'visit'])

/** The actions by name: `POST /admin/…`. */
export function actionsOf(stage: Stage): (name: string) => Action | undefined {
  const actions: Readonly<Record<string, Action>> = {
    link: async (body) => setLink(stage, fieldsOf(body, ['from', 'to', 'state', 'both', 'delayMs'])),
    partition: async (body) => partition(stage, fieldsOf(body, ['sides'])),
    heal: async (body) => heal(stage, fieldsOf(body, ['replicas'])),
    replica: async (body) => act(stage, fieldsOf(body, ['id', 'action'])),
    call: (body) => call(stage, fieldsOf(body, ['kind', 'via', 'key', 'value', 'level'])),
    key: async (body) => chooseKey(stage, fieldsOf(body, ['key'])),
    visit: async (body) => stage.visit(textIn(fieldsOf(body, ['replica']), 'replica')),
    story: (body) => playStory(stage, fieldsOf(body, ['step'])),
    quorum: (body) => playQuorums(stage, fieldsOf(body, ['step', 'write', 'read'])),
    steady: async (body) => steady(stage, fieldsOf(body, ['via'])),
    advise: async (body) => {
      fieldsOf(body, [])
      return stage.advise()
    },
    add: async (body) => {
      fieldsOf(body, [])
      return stage.add()
    },
    remove: async (body) => stage.remove(textIn(fieldsOf(body, ['id']), 'id')),
    replace: async (body) => stage.replace(textIn(fieldsOf(body, ['id']), 'id')),
  }
  return (name) => {
    const action = Object.hasOwn(actions, name) ? actions[name] : undefined
    if (action === undefined || BESIDE_QUORUMS.has(name)) return action
    return (body) => {
      stage.quorumStory.leave()
      return action(body)
    }
  }
}

function setLink({ supervisor, story, emit }: Stage, body: Fields): object {
  const from = textIn(body, 'from')
  const to = textIn(body, 'to')
  const state = wordIn(body, 'state', LINK_STATES)
  const both = body['both'] ?? false
  if (typeof both !== 'boolean') throw invalid(`both is ${shown(both)}: use true or false`)
  const delayMs = state === 'slow' ? delayIn(body) : 0
  const condition = { isCut: state === 'cut', delayMs }
  supervisor.links.set(from, to, condition)
  story.leave()
  if (both) supervisor.links.set(to, from, condition)
  emit({ kind: 'link', from, to, both, state, ...(delayMs > 0 && { delayMs }) })
  return { ok: true }
}

function partition({ supervisor, story, emit }: Stage, { sides }: Fields): object {
  const ids = Object.keys(supervisor.status)
  const isSide = (side: unknown): side is string[] => {
    return Array.isArray(side) && side.every((id: unknown) => ids.some((known) => known === id))
  }
  if (!Array.isArray(sides) || sides.length > ids.length || !sides.every(isSide)) {
    throw invalid(`sides is ${shown(sides)}: give a list of lists of ${ids.join(', ')}`)
  }
  story.leave()
  supervisor.links.partition(sides)
  emit({ kind: 'partitioned', sides })
  return { ok: true }
}

function heal({ supervisor, story, emit }: Stage, { replicas = false }: Fields): object {
  if (typeof replicas !== 'boolean') throw invalid(`replicas is ${shown(replicas)}: use true or false`)
  story.leave()
  supervisor.links.heal()
  if (replicas) for (const id of Object.keys(supervisor.status)) supervisor.process(id).revive()
  emit({ kind: 'healed', replicas })
  return { ok: true }
}

async function playStory({ story }: Stage, { step }: Fields): Promise<object> {
  if (typeof step !== 'number' || !Number.isInteger(step) || step < 1 || step > STEPS) {
    throw invalid(`step is ${shown(step)}: use 1 to ${STEPS}`)
  }
  if (story.view === undefined) throw invalid('the story needs three replicas: use --replicas 3')
  return story.play(step)
}

async function playQuorums({ story, quorumStory }: Stage, body: Fields): Promise<object> {
  const { step } = body
  const { length } = quorumStory.view.steps
  if (typeof step !== 'number' || !Number.isInteger(step) || step < 0 || step > length) {
    throw invalid(`step is ${shown(step)}: use 0 to ${length}`)
  }
  if ('write' in body || 'read' in body)
    quorumStory.choose({ write: levelIn(body, 'write'), read: levelIn(body, 'read') })
  if (step === 0) quorumStory.leave()
  else story.leave()
  const finished = step === 0 || (await quorumStory.play(step))
  return { finished, story: quorumStory.view }
}

function levelIn(body: Fields, field: string): number | string {
  const level = body[field]
  return typeof level === 'number' ? level : textIn(body, field)
}

function act({ supervisor, story, emit }: Stage, body: Fields): object {
  const id = textIn(body, 'id')
  const replica = supervisor.process(id)
  const action = wordIn(body, 'action', ACTIONS)
  story.leave()
  if (action === 'kill') replica.fail()
  else if (action === 'pause') replica.pause()
  else replica.revive()
  emit({ kind: action, replica: id })
  return replica.status
}

async function call(stage: Stage, body: Fields): Promise<object> {
  const kind = wordIn(body, 'kind', ['write', 'read', 'replace', 'merge'] as const)
  const via = textIn(body, 'via')
  const key = keyIn(body)
  const level = wordIn(body, 'level', LEVELS)
  const isWrite = kind === 'write' || kind === 'replace'
  const value = isWrite ? { value: textIn(body, 'value') } : {}
  stage.key = key
  if (kind !== 'read') stage.story.leave()
  return stage.ask(via, { kind, key, level, timeoutMs: CALL_MS, ...value })
}

function chooseKey(stage: Stage, body: Fields): object {
  stage.key = keyIn(body)
  return { key: stage.key }
}

function steady(stage: Stage, body: Fields): object {
  const via = body['via'] === null ? undefined : textIn(body, 'via')
  if (via !== undefined) stage.supervisor.process(via)
  stage.steady(via)
  return { via: via ?? null }
}

function fieldsOf(body: unknown, known: readonly string[]): Fields {
  if (typeof body !== 'object' || body === null || Array.isArray(body)) {
    throw invalid(`the body is ${shown(body)}: send an object`)
  }
  for (const field of Object.keys(body)) {
    if (!known.includes(field)) throw invalid(`${shown(field)} is not known here: use ${known.join(', ') || 'none'}`)
  }
  return body as Fields
}

function textIn(body: Fields, field: string): string {
  const text = body[field]
  if (typeof text === 'string' && text.length > 0 && text.length <= TEXT_MAX) return text
  throw invalid(`${field} is ${shown(text)}: use a text of 1 to ${TEXT_MAX} characters`)
}

/** A key that fits into a URL: `.` and `..` would be resolved, and a lone surrogate cannot be encoded. */
function keyIn(body: Fields): string {
  const key = textIn(body, 'key')
  if (key !== '.' && key !== '..' && !/\p{Surrogate}/u.test(key)) return key
  throw invalid(`key is ${shown(key)}: this page cannot ask for it`)
}

function wordIn<Word extends string>(body: Fields, field: string, words: readonly Word[]): Word {
  const word = words.find((known) => known === body[field])
  if (word !== undefined) return word
  throw invalid(`${field} is ${shown(body[field])}: use ${words.join(', ')}`)
}

function delayIn({ delayMs = SLOW_MS }: Fields): number {
  if (typeof delayMs === 'number' && delayMs >= 1 && delayMs <= DELAY_MS_MAX) return delayMs
  throw invalid(`delayMs is ${shown(delayMs)}: use 1 to ${DELAY_MS_MAX} milliseconds`)
}
