/**
 * Sums up the JSON reports of Vitest in a folder, for `.ci/run`: the slowest files, the skipped tests, the counts, and last the failed
 * tests with the beginning of their errors. It exits with 1 if a test is skipped without a reason.
 */
import { readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'
import type { JsonTestResults } from 'vitest/node'
import { patternOf } from '../../long/shares.ts'

const SLOWEST = 10
const ERROR_LINES = 6

const folder = process.argv[2] ?? ''
const files = readdirSync(folder).flatMap(
  (name) => (JSON.parse(readFileSync(path.join(folder, name), 'utf8')) as JsonTestResults).testResults,
)
const print = (line: string): void => void process.stdout.write(`${line}\n`)
const failure = (name: string, error = ''): string => [name, ...error.split('\n', ERROR_LINES)].join('\n    ')

const times = files.map(({ name, startTime, endTime }) => ({ name, seconds: (endTime - startTime) / 1_000 }))
if (files.length > 0) print('\nThe slowest files:')
for (const { name, seconds } of times.toSorted((a, b) => b.seconds - a.seconds).slice(0, SLOWEST))
  print(`${seconds.toFixed(0).padStart(5)} s  ${path.relative('.', name)}`)

const failed: string[] = []
let [passed, skipped, long] = [0, 0, 0]
for (const file of files) {
  const place = path.relative('.', file.name)
  const failedBefore = failed.length
  for (const { status, fullName, meta, failureMessages } of file.assertionResults) {
    if (status === 'passed') passed++
    else if (status === 'failed') failed.push(failure(`${place} > ${fullName}`, failureMessages?.[0]))
    else if (patternOf(file.name, 'long')?.test(fullName) === true) long++
    else {
      skipped++
      const why = meta.needs === undefined ? 'without a reason (test/support/machine.ts)' : `needs ${meta.needs}`
      print(`skipped, ${why}: ${place} > ${fullName}`)
      if (meta.needs === undefined) process.exitCode = 1
    }
  }
  // The file could not be loaded, or one of its hooks has failed.
  if (file.status === 'failed' && failed.length === failedBefore) failed.push(failure(place, file.message))
}
if (long > 0) print(`${long} further tests of these files belong to npm run test:long`)
if (files.length > 0) print(`${passed} passed, ${failed.length} failed, ${skipped} skipped`)
for (const one of failed) print(`FAILED ${one}`)
