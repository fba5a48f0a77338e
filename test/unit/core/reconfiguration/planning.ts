/** What members report to the plan: that all is well, unless it is said otherwise. */
import { presentIn, setOf, type ClusterLayout } from '../../../../src/core/model/membership/layout.ts'
import type { KeyspaceDefinition } from '../../../../src/core/model/options/keyspace-definition.ts'
import type { Surveyed } from '../../../../src/core/protocol/layout-message.ts'
import type { PlanFacts } from '../../../../src/core/reconfiguration/plan.ts'
import type { RequestFacts } from '../../../../src/core/reconfiguration/change-requests.ts'

export const CARTS: KeyspaceDefinition = { name: 'carts', mode: 'ap', n: 3, read: '2', write: '2', conflicts: 'lww' }

export interface Situation {
  readonly definitions?: readonly KeyspaceDefinition[]
  readonly down?: readonly number[]
  /** Those that still copy or gather. */
  readonly busy?: readonly number[]
  /** By member. */
  readonly reports?: Readonly<Record<number, Partial<Surveyed>>>
}

export function factsOf(layout: ClusterLayout, situation: Situation = {}): PlanFacts & RequestFacts {
  const { definitions = [CARTS], down = [], busy = [], reports = {} } = situation
  const up = presentIn(layout).filter((member) => !down.includes(member))
  const well = {
    kind: 'surveyed',
    id: 1,
    number: layout.number,
    reaches: setOf(up),
    isWhole: true,
    hasHints: false,
  } as const
  const reportOf = (member: number): readonly [number, Surveyed] => {
    const incarnation = layout.members[member]?.incarnation ?? 0
    return [member, { ...well, incarnation, isDone: !busy.includes(member), ...reports[member] }]
  }
  return { definitions, reached: setOf(up), unseen: setOf([]), reports: new Map(up.map(reportOf)), isCalm: true }
}
