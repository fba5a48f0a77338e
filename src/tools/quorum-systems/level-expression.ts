/** Levels as expressions: `quorum` of three nodes is any two of them. */
import { invalid } from '../../core/base/errors.ts'
import { name, threshold, type Expression } from '../../core/model/quorum/expression.ts'
import { levelName, plainLevel, type Level } from '../../core/model/quorum/level.ts'
import { parseExpression } from '../../core/model/quorum/parse-expression.ts'
import { isExpression, quorumText } from '../../core/model/quorum/quorum-text.ts'

/** A level over all nodes, or an expression. Throws `QUORATE_INVALID_OPTION` for one that depends on where the coordinator is. */
export function expressionOf(given: Level, nodes: readonly string[]): Expression {
  const members = nodes.map((id) => ({ id, zone: '' }))
  const level = plainLevel(given, members)
  if (isExpression(level)) return parseExpression(quorumText(level, { n: nodes.length, members }))
  const required = Number(levelName(level, nodes.length))
  if (Number.isNaN(required)) {
    throw invalid(`level ${String(level)} depends on the zone of the coordinator: write it as an expression instead`)
  }
  return threshold(required, nodes.map(name))
}
