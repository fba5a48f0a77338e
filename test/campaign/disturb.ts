/**
 * Loaded into a replica process before its program, so that a campaign can disturb it from inside: `SIGUSR2` has it read an
 * order from the file beside its data directory. An order stays in force until the next one.
 */
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'

export interface Order {
  /** The process looks at nothing else for so long. */
  readonly busyMs?: number
  /** How far its wall clock is ahead. */
  readonly clockMs?: number
  /** Whether its disk has no room left. */
  readonly isFull?: boolean
}

const file = `${process.argv[process.argv.indexOf('--data') + 1]}.order`
const wallMs = Date.now
const space = fs.statfsSync
let order: Order = {}

Date.now = () => wallMs() + (order.clockMs ?? 0)
fs.statfsSync = ((directory: string) => {
  const found = space(directory)
  return order.isFull === true ? Object.assign(found, { bavail: 0 }) : found
}) as typeof fs.statfsSync
syncBuiltinESMExports()

process.on('SIGUSR2', () => {
  order = JSON.parse(fs.readFileSync(file, 'utf8')) as Order
  const end = performance.now() + (order.busyMs ?? 0)
  while (performance.now() < end);
})
