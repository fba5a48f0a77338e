/**
 * A process of an application that is deployed again and again: it has no name, stores a share of the data in memory, and
 * schedules a job as all of them do. Tells its parent what happens.
 */
import { openNode, type JoinOptions } from '../../src/index.ts'
import { once } from '../../src/adapters/schedule.ts'
import { until } from '../support/patience.ts'

export interface DeployedOptions extends JoinOptions {
  /** How often the job is due. */
  readonly everyMs: number
}

export type ReadRegisterOk =
  | { readonly kind: 'joined'; readonly id: string; readonly url: string }
  | { readonly kind: 'ran'; readonly due: number }
  | { readonly kind: 'ready' }

function tell(told: ReadRegisterOk): void {
  process.send?.(told)
}

const { everyMs, ...options } = JSON.parse(process.argv[2] ?? '{}') as DeployedOptions
const stopped = new AbortController()
const { signal } = stopped
process.once('SIGTERM', () => stopped.abort())

const node = await openNode({ ...options, wait: true, signal })
tell({ kind: 'joined', id: node.id, url: node.url })
const job = once(node, 'report', { every: everyMs }, ({ due }) => tell({ kind: 'ran', due: due.getTime() }))
await until(() => signal.aborted || node.health().ready).catch(() => {
  throw new Error(`${node.id} never got ready: ${JSON.stringify([node.health().obstacles, node.members()])}`)
})
tell({ kind: 'ready' })
while (!signal.aborted) await new Promise((resolve) => setTimeout(resolve, 10))
await job.close()
await node.drain({ othersWithinMs: 60_000 })
process.exit(0)
