/** Runs under Callgrind: three nodes in memory that talk over loopback, and the workload that its argument names. */
import { spawn } from 'node:child_process'
import os from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'
import { openNode } from '../../src/index.ts'
import { countdown } from '../harness/load.ts'
import { freePorts } from '../peers/server.ts'
import { SlowTime } from './slow-time.ts'
import { SET, WINDOW_CALLS, WINDOWS, WORKLOADS, type Workload } from './workloads.ts'

const KEYS = Array.from({ length: 2_048 }, (_, index) => `order:${String(7_919 * index).padStart(8, '0')}`)
const WARM_WINDOWS = 12
/** Timers still have to fire while the nodes connect. */
const SLOWER = { starting: 20, calling: 100_000 } as const

const workload = WORKLOADS[process.argv[2] as string] as Workload
const members = (await freePorts(3)).map((port, index) => ({ id: 'abc'.charAt(index), port }))
const time = new SlowTime()
time.slowBy(SLOWER.starting)
const nodes = await Promise.all(
  members.map(({ id, port }) => {
    const others = members.filter((other) => other.id !== id)
    const peers = Object.fromEntries(others.map((other) => [other.id, `ws://127.0.0.1:${other.port}`]))
    return openNode({ id, listen: { port }, peers })
  }),
)
while (nodes.some((node) => !node.health().ready)) await pause(50)
const orders = (nodes[0] as (typeof nodes)[number]).map('orders')
await orders.set('first', null, { level: 'all' })
time.slowBy(SLOWER.calling)

async function runWindow({ call, inFlight }: Workload): Promise<void> {
  await countdown((index) => call(orders, KEYS[index % KEYS.length] as string, index), {
    count: WINDOW_CALLS,
    inFlight,
  })
}

await runWindow(SET)
for (let done = 0; done < WARM_WINDOWS; done++) await runWindow(workload)
// Callgrind looks for commands only while the program runs, so this process must not sleep until the exit.
const control = spawn('callgrind_control', ['--instr=on', String(process.pid)], { stdio: 'ignore' })
while (control.exitCode === null) await pause(1)
for (let done = 0; done < WINDOWS; done++) {
  await runWindow(workload)
  // Callgrind writes its count before this call.
  os.loadavg()
}
process.exit(0)
