/**
 * The processor time of `import 'quorate'` against that of `import 'ioredis'`, beyond the start of Node.js.
 *
 * Each import runs in a new process, in pairs, so that both meet the same load of the machine. The argument is a folder in
 * which both are installed; by default this clone, once it is built.
 */
import { execFileSync } from 'node:child_process'

const PAIRS = 21
const RATIO_MAX = 1.5

function importMs(name: string): number {
  const program = `const before = process.cpuUsage()
    await import('${name}')
    const { user, system } = process.cpuUsage(before)
    console.log((user + system) / 1000)`
  return Number(execFileSync(process.execPath, ['--input-type=module', '-e', program], { cwd: process.argv[2] }))
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] as number
}

const pairs = Array.from({ length: PAIRS }, () => ({ ownMs: importMs('quorate'), otherMs: importMs('ioredis') }))
const ratio = median(pairs.map(({ ownMs, otherMs }) => ownMs / otherMs))
console.log(`quorate ${median(pairs.map(({ ownMs }) => ownMs)).toFixed(0)} ms`)
console.log(`ioredis ${median(pairs.map(({ otherMs }) => otherMs)).toFixed(0)} ms`)
console.log(`ratio ${ratio.toFixed(2)}, at most ${RATIO_MAX}: medians of ${PAIRS} pairs`)
if (ratio > RATIO_MAX) process.exitCode = 1
