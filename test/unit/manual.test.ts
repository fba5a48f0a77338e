/**
 * The pages that users read from top to bottom stay short. A task page describes the defaults, so when a page outgrows its budget,
 * move its exceptions to a table of the reference. The written pages of the reference have budgets too: when one outgrows its budget,
 * remove what another page says already, or move what a user cannot act on to the internals.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

const DOCS = new URL('../../docs/', import.meta.url)
const FOLDERS = ['start', 'guide', 'operate', 'tools']

/** The most words of each page, as `wc -w` counts them. */
const BUDGETS: Readonly<Record<string, number>> = {
  'start/getting-started.md': 280,
  'start/concepts.md': 650,
  'start/recipes.md': 670,
  'start/services.md': 800,
  'start/comparison.md': 750,
  'guide/maps.md': 1_050,
  'guide/consistency.md': 1_400,
  'guide/tuning.md': 450,
  'guide/sessions.md': 450,
  'guide/copies.md': 650,
  'guide/regions.md': 1_000,
  'guide/leadership.md': 1_100,
  'guide/watching.md': 600,
  'guide/schedule.md': 500,
  'guide/transactions.md': 500,
  'guide/testing.md': 1_200,
  'guide/frameworks.md': 1_000,
  'guide/adapters.md': 700,
  'guide/datatypes.md': 540,
  'guide/keyspaces.md': 520,
  'operate/fleets.md': 930,
  'operate/members.md': 900,
  'operate/keyspaces.md': 550,
  'operate/monitoring.md': 1_200,
  'operate/runbook.md': 2_200,
  'operate/lost-machines.md': 1_900,
  'operate/backups.md': 800,
  'operate/import-export.md': 750,
  'operate/deployment.md': 1_000,
  'operate/kubernetes.md': 780,
  'operate/security.md': 980,
  'operate/upgrading.md': 400,
  'tools/advice.md': 650,
  'tools/quorums.md': 1_100,
  'tools/prediction.md': 550,
  'tools/checking.md': 300,
  'tools/simulator.md': 180,
}

/** The same for the written pages of the reference. */
const REFERENCE_BUDGETS: Readonly<Record<string, number>> = {
  'reference/advice.md': 800,
  'reference/errors.md': 2_535,
  'reference/files.md': 2_375,
  'reference/fleet-rules.md': 2_900,
  'reference/from-redis.md': 480,
  'reference/glossary.md': 1_275,
  'reference/guarantees.md': 6_835,
  'reference/http.md': 1_430,
  'reference/limits.md': 3_060,
  'reference/map-options.md': 910,
  'reference/metrics.md': 2_000,
  'reference/older-releases.md': 465,
  'reference/rare-incidents.md': 3_275,
  'reference/runtimes.md': 910,
  'reference/values.md': 605,
}

/** The pages of the reference that scripts/docs fills, beside those in the folder of entry points. */
const GENERATED = new Set(['api.md', 'benchmarks.md', 'cli.md', 'configuration.md'])

const textOf = (page: string): string => readFileSync(new URL(page, DOCS), 'utf8')
const wordsIn = (text: string): number => text.match(/\S+/g)?.length ?? 0

test('every page for users has a budget, and together they allow 30,000 words', () => {
  const pages = FOLDERS.flatMap((folder) => readdirSync(new URL(folder, DOCS)).map((name) => `${folder}/${name}`))
  expect(pages.toSorted()).toEqual(Object.keys(BUDGETS).toSorted())
  expect(Object.values(BUDGETS).reduce((sum, words) => sum + words)).toBeLessThanOrEqual(30_000)
})

test('every page of the reference is generated or has a budget, and together they allow 29,860 words', () => {
  const written = readdirSync(new URL('reference', DOCS))
    .filter((name) => name !== 'entry-points' && !GENERATED.has(name))
    .map((name) => `reference/${name}`)
  expect(written.toSorted()).toEqual(Object.keys(REFERENCE_BUDGETS).toSorted())
  expect(Object.values(REFERENCE_BUDGETS).reduce((sum, words) => sum + words)).toBeLessThanOrEqual(29_860)
})

test.for(Object.entries({ ...BUDGETS, ...REFERENCE_BUDGETS }))('%s has at most %i words', ([page, budget]) => {
  expect(wordsIn(textOf(page))).toBeLessThanOrEqual(budget)
})

test.for(Object.keys(REFERENCE_BUDGETS))('%s has no table cell of more than 50 words', (page) => {
  const rows = textOf(page).match(/^ *\|.*$/gm) ?? []
  const cells = rows.flatMap((row) => row.replaceAll('<br>', ' ').split(/(?<!\\)\|/))
  expect(cells.filter((cell) => wordsIn(cell) > 50)).toEqual([])
})
