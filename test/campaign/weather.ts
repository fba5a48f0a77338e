/**
 * `npm run campaign -- all` and `-- members`: one storm after the other for as long as is asked for. A schedule that breaks a promise is
 * played again in parts, until what is left of it still does.
 */
import { writeFileSync } from 'node:fs'
import { printHistory } from '../../src/tools/check/index.ts'
import type { Output } from '../../src/cli/terminal/output.ts'
import { Random } from '../../src/core/base/random.ts'
import { buildCli } from '../support/built-cli.ts'
import { killAll } from '../real/process/replica.ts'
import { IDS, type CommandLine } from './options.ts'
import { drawSchedule, printSchedule, REPLACEMENTS, shrink, STRIKES, type Strike, type StrikeKind } from './schedule.ts'
import { Storm, type RoundResult, type StormSetting } from './storm.ts'
import { drawTimeline } from './timeline.ts'

/** Each way to shrink a schedule is tried so often, on a new cluster. */
const TRIES = 12

interface Totals {
  rounds: number
  readonly strikes: Map<StrikeKind, { count: number; healthyMs: number }>
  readonly calls: { ok: number; fail: number; info: number }
  checked: number
  keys: number
}

export async function weather(options: CommandLine, output: Output): Promise<void> {
  const { replicas, seed, minutes, schedule, target } = options
  const ids = IDS.slice(0, replicas)
  const kinds = target === 'members' ? REPLACEMENTS : STRIKES
  output.remark(`${target === 'members' ? 'replacements' : 'every kind of fault'}, ${replicas} replicas, seed ${seed}`)
  const built = buildCli()
  const startedAtMs = performance.now()
  const elapsedMs = (): number => performance.now() - startedAtMs
  const totals: Totals = { rounds: 0, strikes: new Map(), calls: { ok: 0, fail: 0, info: 0 }, checked: 0, keys: 0 }
  const progress = (_done: number, _all: number, { kind, victim }: Strike): void => {
    const strikes = [...totals.strikes.values()].reduce((sum, { count }) => sum + count, 0)
    output.progress(`${Math.round(elapsedMs() / 1_000)} s, ${strikes} faults judged, now: ${kind} ${victim}`)
  }
  const setting = { main: built.main, ids, seed, progress }
  const random = new Random(seed)
  const storm = await Storm.start(setting)
  try {
    for (let isOver = false; !isOver;) {
      const strikes = schedule ?? drawSchedule(random, ids, kinds)
      const result = await storm.round(strikes)
      add(result, totals)
      if (result.broken.length > 0) {
        await storm.close()
        return await tellBroken({ result, strikes, setting }, options, output)
      }
      isOver = schedule !== undefined || elapsedMs() >= minutes * 60_000
    }
    tellKept(totals, { ...options, seconds: elapsedMs() / 1_000 }, output)
  } finally {
    await storm.close()
    killAll()
    built.remove()
  }
}

function add({ strikes, healthyMs, calls, checked, keys }: RoundResult, totals: Totals): void {
  totals.rounds++
  totals.checked += checked
  totals.keys += keys
  for (const type of ['ok', 'fail', 'info'] as const) totals.calls[type] += calls[type]
  for (const kind of STRIKES) {
    const before = totals.strikes.get(kind) ?? { count: 0, healthyMs: 0 }
    const count = before.count + (strikes[kind] ?? 0)
    totals.strikes.set(kind, { count, healthyMs: Math.max(before.healthyMs, healthyMs[kind] ?? 0) })
  }
}

function tellKept(totals: Totals, setting: CommandLine & { readonly seconds: number }, output: Output): void {
  const { strikes, calls, checked, keys, rounds } = totals
  const { target, replicas, seed, seconds } = setting
  const rows = [...strikes].flatMap(([kind, { count, healthyMs }]) => {
    if (count === 0) return []
    return `  ${kind.padEnd(8)} ${String(count).padStart(4)} times; slowest until all replicas served again: ${healthyMs} ms`
  })
  const text =
    `${rows.join('\n')}\n${seconds.toFixed(0)} s; ${calls.ok} calls ok, ${calls.fail} certainly not, ${calls.info} unknown\n` +
    `${keys} keys, each read again at the end; ${checked} observations judged: ` +
    output.style('green', 'no promise was broken')
  const data = {
    target,
    replicas,
    seed,
    seconds,
    rounds,
    strikes: Object.fromEntries(strikes),
    calls,
    checked,
    keys,
  }
  output.print({ ...data, violations: [] }, text)
}

interface BrokenRound {
  readonly result: RoundResult
  readonly strikes: readonly Strike[]
  readonly setting: StormSetting
}

async function tellBroken(
  { result, strikes, setting }: BrokenRound,
  options: CommandLine,
  output: Output,
): Promise<void> {
  const { broken, notes, histories } = result
  for (const { message, drawn } of broken) output.fail(drawn === '' ? message : `${message}\n${drawn}`)
  output.remark(`\nWho knew what when:\n${drawTimeline(notes)}`)
  if (options.history !== undefined) writeFileSync(options.history, printHistory(Object.values(histories).flat()))
  output.remark('\nThe schedule is shrunk: its parts are played on new clusters.')
  const shortest = await shrink(strikes, (part) => breaks(part, setting), TRIES)
  const text = printSchedule(shortest)
  const again = `npm run campaign -- ${options.target} --replicas ${options.replicas} --seed ${options.seed} --schedule "${text}"`
  output.print({ violations: broken.map(({ message }) => message), schedule: text }, `Play it again: ${again}`)
  process.exitCode = 1
}

async function breaks(part: readonly Strike[], setting: StormSetting): Promise<boolean> {
  const storm = await Storm.start(setting)
  try {
    return (await storm.round(part)).broken.length > 0
  } finally {
    await storm.close()
  }
}
