/**
 * Machine instructions for a call, counted by Valgrind's Callgrind. Counts show gains that processor time cannot. They count the
 * cheapest window, since V8 still compiles in others; compare the windows before you trust a small gain.
 * SQLite is tuned in the same way (https://sqlite.org/cpu.html).
 */
import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import path from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { removeDirectory, temporaryDirectory } from '../../src/tools/bench/harness/cluster.ts'
import type { Part, Row } from '../../src/tools/bench/report/section.ts'
import { programNamed } from '../peers/server.ts'
import { WINDOW_CALLS, WINDOWS, WORKLOADS } from './workloads.ts'

const CALLGRIND_FLAGS = ['--quiet', '--tool=callgrind', '--instr-atstart=no', '--dump-before=uv_loadavg']
/** With these V8 compiles and collects at the same points in every run. */
const V8_FLAGS = ['--single-threaded', '--hash-seed=1', '--random-seed=1', '--min-semi-space-size=16']
/** A full collection discards compiled code. V8 would compile it again in the windows that are counted. */
const HEAP_FLAGS = ['--initial-old-space-size=1500', '--no-memory-reducer']
const TABLE = { part: 'instructions', title: 'Instructions for a call', columns: ['', 'instructions'] } as const
const METHOD =
  'A count covers the caller, three replicas in memory and the collection of young objects, but not the kernel. ' +
  'Compare only counts of one machine and one version of Node.js.'
const NO_VALGRIND = 'Nothing was counted, because Valgrind is not installed. On Debian: apt install valgrind'

export const instructions: Part = {
  name: 'instructions',
  about: 'machine instructions for a set, a get and an update; needs Valgrind, and a few minutes for each',
  run: async (_, progress) => {
    const valgrind = programNamed('valgrind')
    if (valgrind === undefined) return [{ ...TABLE, rows: [], notes: [NO_VALGRIND] }]
    const names = Object.keys(WORKLOADS)
    const rows: Row[] = []
    progress.part('instructions', names.length)
    for (const name of names) {
      progress.step(name)
      const windows = await countWindows(valgrind, name)
      // V8 still compiles in the other windows.
      const least = Math.min(...windows)
      rows.push({ name, cells: [least.toLocaleString('en')], figures: { instructions: least, windows } })
    }
    return [{ ...TABLE, rows, notes: [METHOD] }]
  },
}

/** The instructions for one call, in each window. */
async function countWindows(valgrind: string, workload: string): Promise<number[]> {
  const directory = await temporaryDirectory()
  const counts = path.join(directory, 'counts')
  const program = fileURLToPath(new URL('counted-process.js', import.meta.url))
  const command = [process.execPath, ...V8_FLAGS, ...HEAP_FLAGS, program, workload]
  try {
    await promisify(execFile)(valgrind, [...CALLGRIND_FLAGS, `--callgrind-out-file=${counts}`, ...command])
    return await Promise.all(Array.from({ length: WINDOWS }, (_, index) => countIn(`${counts}.${index + 1}`)))
  } finally {
    await removeDirectory(directory)
  }
}

async function countIn(file: string): Promise<number> {
  const total = Number(/^totals: (\d+)$/m.exec(await readFile(file, 'utf8'))?.[1])
  if (!(total > 0)) throw new Error('Callgrind has counted nothing: is callgrind_control installed?')
  return Math.round(total / WINDOW_CALLS)
}
