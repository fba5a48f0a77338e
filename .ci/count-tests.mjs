/** Sums up the JSON reports of Vitest in a folder, and lists the skipped tests. Fails if one of them names no need. */
import { readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'

const folder = process.argv[2]
const reports = readdirSync(folder).map((file) => JSON.parse(readFileSync(path.join(folder, file), 'utf8')))
let [passed, failed, skipped] = [0, 0, 0]
for (const { testResults, numPassedTests, numFailedTests } of reports) {
  const unloaded = testResults.filter((file) => file.status === 'failed' && file.assertionResults.length === 0)
  passed += numPassedTests
  failed += numFailedTests + unloaded.length
  for (const { name, assertionResults } of testResults) {
    for (const { status, fullName, meta } of assertionResults) {
      if (status === 'passed' || status === 'failed') continue
      skipped++
      const why = meta.needs === undefined ? 'without a reason (test/machine.ts)' : `needs ${meta.needs}`
      console.log(`skipped, ${why}: ${path.relative('.', name)} > ${fullName}`)
      if (meta.needs === undefined) process.exitCode = 1
    }
  }
}
if (reports.length > 0) console.log(`${passed} passed, ${failed} failed, ${skipped} skipped`)
