/** Runs the alert rules of the manual in promtool. */
import { spawnSync } from 'node:child_process'
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { onTestFinished } from 'vitest'

export const RULES: string = fileURLToPath(new URL('../../docs/alerts.rules.yml', import.meta.url))

/** Values at every quarter of a minute, in promtool's notation: `1x3` is 1 four times, `stale` is a scrape that failed. */
export type Series = Readonly<Record<string, string>>

export interface Story {
  readonly series: Series
  /** Minutes at which these alerts fire, and no others. */
  readonly fires: readonly (readonly [minute: number, ...alerts: readonly string[]])[]
}

/** What promtool prints. It has `SUCCESS` if the alerts fire as the story says. */
export function alertsAsTold({ series, fires }: Story): string {
  const folder = mkdtempSync(join(tmpdir(), 'quorate-alerts-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  copyFileSync(RULES, join(folder, 'alerts.rules.yml'))
  const story = {
    interval: '15s',
    input_series: Object.entries(series).map(([name, values]) => ({ series: name, values })),
    promql_expr_test: fires.map(([minute, ...alerts]) => ({
      expr: 'count by (alertname) (ALERTS{alertstate="firing"}) > bool 0',
      eval_time: `${minute * 60}s`,
      exp_samples: alerts.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
    })),
  }
  // JSON is YAML as well.
  const text = JSON.stringify({ rule_files: ['alerts.rules.yml'], evaluation_interval: '15s', tests: [story] })
  writeFileSync(join(folder, 'story.yml'), text)
  const { stdout, stderr } = spawnSync('promtool', ['test', 'rules', 'story.yml'], { cwd: folder, encoding: 'utf8' })
  return stdout + stderr
}
