/** The notice that a replica or a client gives when it learns that a keyspace was altered. */
import type { ClusterLayout } from '../model/membership/layout.ts'
import { inEffect } from '../model/membership/placement.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import { stepOf } from '../model/options/revision.ts'
import type { Step } from '../protocol/step.ts'

/** Only the last step of a change is reported. */
export function notifyOfAlter(definition: KeyspaceDefinition, layout: ClusterLayout, step: Step): void {
  const { name: keyspace, read, write, revised } = inEffect(definition, layout)
  if (stepOf(revised) === 0) step.notices.push({ kind: 'altered', keyspace, read, write })
}
