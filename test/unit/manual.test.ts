/**
 * The pages that users read from top to bottom stay short. A task page describes the defaults, so when a page outgrows its budget,
 * move its exceptions to a table of the reference.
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

test('every page for users has a budget, and together they allow 30,000 words', () => {
  const pages = FOLDERS.flatMap((folder) => readdirSync(new URL(folder, DOCS)).map((name) => `${folder}/${name}`))
  expect(pages.toSorted()).toEqual(Object.keys(BUDGETS).toSorted())
  expect(Object.values(BUDGETS).reduce((sum, words) => sum + words)).toBeLessThanOrEqual(30_000)
})

test.for(Object.entries(BUDGETS))('%s has at most %i words', ([page, budget]) => {
  expect(readFileSync(new URL(page, DOCS), 'utf8').match(/\S+/g)?.length).toBeLessThanOrEqual(budget)
})
