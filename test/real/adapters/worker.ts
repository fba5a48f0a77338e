/**
 * A process with one job, which tells when a run begins, and ends it when it is told to.
 */
import { once as emitted } from 'node:events'
import { once, type ScheduleOptions } from '../../../src/adapters/schedule.ts'
import { connect } from '../../../src/index.ts'

interface Setting {
  readonly replicas: Readonly<Record<string, string>>
  readonly name: string
  readonly options: ScheduleOptions
}

const { replicas, name, options } = JSON.parse(process.argv[2] ?? '') as Setting
const client = await connect({ replicas, heartbeatMs: 200 })
once(client, name, options, async ({ due, token }) => {
  process.send?.({ kind: 'began', due: due.getTime(), token })
  await emitted(process, 'message')
  process.send?.({ kind: 'ended', due: due.getTime(), token })
})
