/**
 * The canonical text of a quorum, on which the members of a cluster agree: a level or an expression.
 *
 * Expressions are printed from their normalised form, so equal ones have equal texts. In texts with zones only the
 * spaces are normalised, since `@eu` stands for different replicas from key to key. `dual of (…)` is the side that was
 * derived from such a text.
 */
import { invalid } from '../../base/errors.ts'
import { shown } from '../../base/shape.ts'
import { compile } from './compile.ts'
import { among, dual, namesOf, normalised, type Expression } from './expression.ts'
import { ANY, isLevelWord, levelExpression, levelName, levelQuorum, noLevel, type Layout, type Level } from './level.ts'
import { parseExpression, spacedText, type ParseOptions } from './parse-expression.ts'
import { printExpression } from './print-expression.ts'
import { POSITIONS_MAX, type ListQuorum } from './quorum.ts'

/** A replica and its zone. */
export interface ZonedReplica {
  readonly id: string
  readonly zone: string
}

export interface TextSetting {
  /** Replicas of each key. */
  readonly n: number
  readonly members: readonly ZonedReplica[]
}

/** Whether it is a text other than a level. */
export function isExpression(asked: unknown): asked is string {
  return typeof asked === 'string' && !isLevelWord(asked.trim()) && asked.trim() !== ANY
}

/** The canonical text of a level or an expression. Throws `QUORATE_INVALID_OPTION`. */
export function quorumText(asked: Level, setting: TextSetting): string {
  if (!isExpression(asked)) return levelName(asked, setting.n)
  const ids = setting.members.map(({ id }) => id)
  const word = asked.trim()
  // A single unknown word is more likely a misspelt level than a replica.
  if (/^[\w.-]*$/.test(word) && !ids.includes(word)) throw noLevel(asked, setting.n, ids)
  return expressionText(asked, setting)
}

/** The canonical text of an expression. Throws `QUORATE_INVALID_OPTION` with the position of the error. */
export function expressionText(asked: string, { members }: Pick<TextSetting, 'members'>): string {
  const { nodes, zones } = optionsOf(members)
  const words = [...new Set(typeof asked === 'string' ? asked.match(/@?[\w.-]+/g) : [])]
  const named = words.flatMap((word) => (word.startsWith('@') && zones[word.slice(1)] ? [word.slice(1)] : []))
  const room = POSITIONS_MAX - words.filter((word) => nodes.includes(word)).length
  // A zone stands for the replicas of one key, so its members need not all fit into one list.
  if (named.flatMap((zone) => zones[zone]).length > room)
    for (const zone of named) zones[zone] = zones[zone]?.slice(0, Math.max(1, Math.floor(room / named.length))) ?? []
  return canonical(asked, { nodes, zones })
}

/** The text of the smallest quorums that intersect all quorums of `text`, a canonical expression. */
export function dualText(text: string): string {
  if (innerOf(text) !== undefined) return innerOf(text) as string
  if (text.includes('@')) return `dual of (${text})`
  return unambiguous(dual(parseExpression(text)))
}

/** Whether a text can be canonical for `n` replicas in some cluster. */
export function isQuorumText(text: string, n: number): boolean {
  try {
    if (isLevel(text)) return text === levelName(/^\d+$/.test(text) ? Number(text) : text, n)
    return canonical(text, { anyZone: true }) === text
  } catch {
    return false
  }
}

/** Whether a canonical text is a level. */
export function isLevel(text: string): boolean {
  return /^\d+$/.test(text) || isLevelWord(text)
}

/** Whether a canonical text means the same quorum for every key on its replicas. */
export function isFixed(text: string): boolean {
  return !isLevel(text) && !text.includes('@')
}

/**
 * Whether a canonical text contains replica ids. Otherwise keys whose replicas have the same zones have the same
 * quorum.
 */
export function namesReplicas(text: string): boolean {
  return replicasIn(text).length > 0
}

/** The zones that these texts name, without their `@`. */
export function zonesIn(...texts: readonly string[]): readonly string[] {
  return [...new Set(texts.join(' ').match(/(?<=@)[\w.-]+/g))]
}

/** The replicas that a canonical text names. */
export function replicasIn(text: string): readonly string[] {
  if (isLevel(text)) return []
  return namesOf(parseExpression(innerOf(text) ?? text, { anyZone: true })).filter((name) => !name.startsWith('@'))
}

/**
 * The expression of a canonical text for one preference list. Throws `QUORATE_INVALID_OPTION` if replicas are missing
 * in the list.
 */
export function quorumExpression(text: string, layout: Layout): Expression {
  if (isLevel(text)) return levelExpression(text, layout)
  const replicas = layout.replicas.map((id, position) => ({ id, zone: layout.zones[position] as string }))
  const inner = innerOf(text)
  const expression = parseExpression(inner ?? text, optionsOf(replicas))
  return inner === undefined ? expression : dual(expression)
}

/**
 * The canonical text of a call's level for one preference list, in which a member without a copy of the key counts as absent. Throws
 * `QUORATE_INVALID_OPTION` if the key's replicas are no quorum.
 */
export function textAmong(text: string, layout: Layout): string {
  if (isLevel(text) || innerOf(text) !== undefined) return text
  const left = textWithout([], text, layout)
  if (left === undefined) {
    const on = layout.replicas.join(', ')
    throw invalid(
      `${shown(text)} cannot be met by ${on}, which have the only copies of a key: raise n, or use another level`,
    )
  }
  return left
}

/**
 * What an expression asks of a preference list, if each of these zones counts as one replica that never answers. `undefined` if the
 * key's replicas are no quorum.
 */
export function textWithout(lostZones: readonly string[], text: string, layout: Layout): string | undefined {
  const replicas = layout.replicas.map((id, at) => ({ id, zone: layout.zones[at] as string }))
  const { zones } = optionsOf([...replicas, ...lostZones.map((zone, at) => ({ id: `lost.${at}`, zone }))])
  const inner = innerOf(text)
  const whole = parseExpression(inner ?? text, { zones, isPartial: true })
  const left = among(inner === undefined ? whole : dual(whole), (id) => layout.replicas.includes(id))
  return left && unambiguous(normalised(left))
}

/** The quorum of a canonical text for one preference list. */
export function quorumOf(text: string, layout: Layout): ListQuorum {
  if (isLevel(text)) return levelQuorum(text, layout)
  const expression = quorumExpression(text, layout)
  const words = innerOf(text) === undefined ? text : printExpression(expression)
  return compile(expression, { names: layout.replicas, text: words })
}

function canonical(text: string, options: ParseOptions): string {
  const inner = typeof text === 'string' ? innerOf(text) : undefined
  const expression = parseExpression(inner ?? text, options)
  if (!text.includes('@')) return unambiguous(inner === undefined ? expression : dual(expression))
  const spaced = spacedText(inner ?? text)
  return inner === undefined ? spaced : `dual of (${spaced})`
}

/** Prints an expression so that it can be parsed again and is not mistaken for a level. */
function unambiguous(expression: Expression): string {
  const text = printExpression(expression)
  parseExpression(text)
  return isLevel(text) ? `1 of (${text})` : text
}

function innerOf(text: string): string | undefined {
  return /^\s*dual\s+of\s*\(([^]*)\)\s*$/.exec(text)?.[1]
}

function optionsOf(replicas: readonly ZonedReplica[]): { nodes: string[]; zones: Record<string, string[]> } {
  const zones: Record<string, string[]> = Object.create(null) as Record<string, string[]>
  for (const { id, zone } of replicas) if (zone !== '') (zones[zone] ??= []).push(id)
  return { nodes: replicas.map(({ id }) => id), zones }
}

/** The error for an expression that keys on these replicas cannot meet. */
export function unfit(text: string, layout: Layout, why: unknown): Error {
  const reason = why instanceof Error ? why.message : String(why)
  const on = layout.replicas.join(', ')
  return invalid(
    `${shown(text)} does not fit every key: some are stored only on ${on}. Name replicas that store all keys, or zones, ` +
      `or raise n.\n${reason}`,
  )
}
