/**
 * A copy of the source and its tests in which mutants are tried, one at a time. The tree that it was made from is never
 * changed.
 */
import { fork, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import type { Area } from './areas.ts'
import { mutated, type Mutant } from './mutant.ts'
import { withSwitches, type Drawn } from './draw.ts'
import type { Order, Outcome, Reach } from './tester.ts'

const COPIED = ['src', 'test', 'examples', 'bench', 'scripts', 'docs', 'package.json', 'tsconfig.json']
/** A run on a mutant may take this long, and so many times what the same run took on the unchanged source. */
const RUN_MS = 60_000
const RUN_FACTOR = 5
/** The first run on the unchanged source. */
const FIRST_RUN_MS = 1_800_000
const PROFILES = ['ap', 'sloppy', 'cp', 'leader']
const RUNS = 30
/** A drawn mutant meets tests that reach it in rounds, each for those that have survived the one before. */
const ROUNDS = [
  { first: 'nearest', filesMax: 2, msMax: 1_500 },
  { first: 'nearest', filesMax: 3, msMax: 10_000 },
  { first: 'quickest', filesMax: 8, msMax: 4_000 },
] as const
/** Where an assertion has to catch it, it then meets all tests that are left. */
const LAST_ROUND = { first: 'quickest', filesMax: Infinity, msMax: Infinity } as const
const DRAWN_RUN_MS = 15_000
const NO_END = 'no end after'

/** Who noticed a mutant, and at which stage. */
export interface Catch {
  readonly stage: 'its tests' | 'the tests of the core' | 'a simulation'
  /** The test, or the command that replays the simulated runs. */
  readonly by: string
}

/** Something that fails, with the reason, or passes. */
type Run = (limitMs: number) => Promise<string | undefined>

export class Laboratory {
  readonly #tree: string
  #tester: ChildProcess | undefined
  /** Once the tester has ended. */
  #testerEnd: Promise<Outcome> | undefined
  readonly #changed: string[] = []
  #drawn: readonly Drawn[] = []
  #area: Area | undefined
  /** Once drawn mutants are in the source. */
  #reaches: readonly Reach[] | undefined
  /** By run: how long it took on the unchanged source, where it passes. */
  readonly #usualMs = new Map<string, number>()

  constructor(from: string) {
    this.#tree = mkdtempSync(path.join(tmpdir(), 'quorate-mutants-'))
    for (const name of COPIED) cpSync(path.join(from, name), path.join(this.#tree, name), { recursive: true })
    symlinkSync(path.join(from, 'node_modules'), path.join(this.#tree, 'node_modules'))
  }

  /** Returns who catches the mutant; `undefined` if nothing does. Throws if a test fails without it. */
  async try(mutant: Mutant): Promise<Catch | undefined> {
    const stages = [
      ['its tests', mutant.tests],
      ['the tests of the core', this.#testFiles(/^unit\/(core|scenario)/)],
    ] as const
    for (const [stage, files] of stages) {
      const by = await this.#compare(mutant, files.join(), (limitMs) => this.#test({ files }, limitMs))
      if (by !== undefined) return { stage, by }
    }
    for (const profile of PROFILES) {
      const by = await this.#compare(mutant, profile, (limitMs) => this.#simulate(profile, limitMs))
      if (by !== undefined) return { stage: 'a simulation', by }
    }
    return undefined
  }

  /** Builds all of them into the source, each with a switch, and finds out which tests reach them. */
  async prepare(area: Area, mutants: readonly Drawn[]): Promise<void> {
    for (const file of new Set(mutants.map((mutant) => mutant.file))) {
      const [whole, its] = [path.join(this.#tree, 'src', file), mutants.filter((mutant) => mutant.file === file)]
      writeFileSync(whole, withSwitches(readFileSync(whole, 'utf8'), its))
    }
    this.#drawn = mutants
    this.#area = area
    this.#reaches = []
    const { failed, reaches = [] } = await this.#order({ files: this.#testFiles(area.tests) }, FIRST_RUN_MS)
    if (failed !== undefined) throw new Error(`this fails on the unchanged source: ${failed}`)
    this.#reaches = reaches.toSorted((a, b) => a.ms - b.ms)
  }

  /** Like `try`, after `prepare`. */
  async tryDrawn({ name, file: source }: Drawn): Promise<Catch | undefined> {
    const left = new Set(this.#reaches?.filter(({ mutants }) => mutants.includes(name)))
    const nearness = this.#nearnessTo(source)
    const byNearness = (a: Reach, b: Reach): number => (nearness.get(b.file) ?? 0) - (nearness.get(a.file) ?? 0)
    const isLenient = this.#area?.isLenient === true
    for (const { first, filesMax, msMax } of isLenient ? ROUNDS : [...ROUNDS, LAST_ROUND]) {
      const [files, testIds] = [new Set<string>(), [] as string[]]
      let ms = 0
      for (const test of first === 'nearest' ? [...left].toSorted(byNearness) : left) {
        if (ms > msMax || (files.size === filesMax && !files.has(test.file))) continue
        files.add(test.file)
        testIds.push(test.id)
        ms += test.ms
        left.delete(test)
      }
      if (files.size === 0) break
      const limitMs = DRAWN_RUN_MS + RUN_FACTOR * (ms + 500 * files.size)
      const by = await this.#test({ files: [...files], testIds, mutant: name }, limitMs)
      if (by === undefined || (by.startsWith(NO_END) && !isLenient)) continue
      // A test can depend on one before it that was left out.
      const failing = [...files].filter((file) => by.startsWith(file))
      if (failing.length === 0 || by !== (await this.#test({ files: failing, testIds }, limitMs)))
        return { stage: 'its tests', by }
    }
    return undefined
  }

  /** By test file: the mutants of this source's folder that it reaches, times their share of all that it reaches. */
  #nearnessTo(source: string): ReadonlyMap<string, number> {
    const near = new Set(
      this.#drawn.flatMap(({ name, file }) => (path.dirname(file) === path.dirname(source) ? [name] : [])),
    )
    const reached = new Map<string, Set<string>>()
    for (const { file, mutants } of this.#reaches ?? [])
      reached.set(file, new Set([...(reached.get(file) ?? []), ...mutants]))
    return new Map(
      [...reached].map(([file, all]) => [file, [...all].filter((name) => near.has(name)).length ** 2 / all.size]),
    )
  }

  async close(): Promise<void> {
    const tester = this.#tester
    if (tester?.connected === true) {
      tester.disconnect()
      await once(tester, 'exit')
    }
    rmSync(this.#tree, { recursive: true, force: true })
  }

  #testFiles(pattern: RegExp): readonly string[] {
    const names = readdirSync(path.join(this.#tree, 'test'), { recursive: true, encoding: 'utf8' })
    return names.filter((name) => name.endsWith('.test.ts') && pattern.test(name)).toSorted()
  }

  /** Runs something on the mutant, and before that on the unchanged source if that was not done yet. */
  async #compare(mutant: Mutant, name: string, run: Run): Promise<string | undefined> {
    let usualMs = this.#usualMs.get(name)
    if (usualMs === undefined) {
      const startedAtMs = performance.now()
      const failed = await run(FIRST_RUN_MS)
      if (failed !== undefined) throw new Error(`this fails on the unchanged source: ${failed}`)
      usualMs = performance.now() - startedAtMs
      this.#usualMs.set(name, usualMs)
    }
    const file = path.join(this.#tree, 'src', mutant.file)
    const original = readFileSync(file)
    writeFileSync(file, mutated(this.#tree, mutant) as string)
    this.#changed.push(mutant.file)
    try {
      return await run(RUN_MS + RUN_FACTOR * usualMs)
    } finally {
      writeFileSync(file, original)
      this.#changed.push(mutant.file)
    }
  }

  async #test(order: Omit<Order, 'changed'>, limitMs: number): Promise<string | undefined> {
    return (await this.#order(order, limitMs)).failed
  }

  async #order(order: Omit<Order, 'changed'>, limitMs: number): Promise<Outcome> {
    const tester = await this.#started()
    const answered = once(tester, 'message').then(([outcome]) => outcome as Outcome)
    tester.send({ ...order, changed: this.#changed.splice(0) })
    let outcome: Outcome | undefined
    const failed = await within(
      limitMs,
      tester,
      async () => (outcome = await Promise.race([answered, this.#testerEnd]))?.failed,
    )
    return { ...outcome, failed }
  }

  async #started(): Promise<ChildProcess> {
    if (this.#tester?.connected === true) return this.#tester
    const drawnMode = this.#area?.isLenient === true ? 'drawn' : 'drawn-quick'
    const tester = fork(path.join(this.#tree, 'test/mutants/tester.ts'), [this.#area ? drawnMode : 'mutants'], {
      cwd: this.#tree,
      execArgv: ['--import', 'tsx'],
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    })
    this.#tester = tester
    this.#testerEnd = once(tester, 'exit').then(() => ({ failed: 'the process of the tests ended' }))
    await once(tester, 'message')
    return tester
  }

  /** Runs of this profile, with seeds that are always the same. */
  #simulate(profile: string, limitMs: number): Promise<string | undefined> {
    const options = ['--profile', profile, '--seed', '1', '--runs', String(RUNS), '--workers', '1']
    const run = spawn(process.execPath, ['--import', 'tsx', 'src/cli/main.ts', 'sim', ...options], {
      cwd: this.#tree,
      stdio: 'ignore',
    })
    return within(limitMs, run, async () => {
      const [code] = (await once(run, 'exit')) as [number | null]
      return code === 0 ? undefined : `npm run sim -- ${options.join(' ')}`
    })
  }
}

/** Waits for what a process does, and kills it when that takes too long. */
async function within(
  limitMs: number,
  worker: ChildProcess,
  work: () => Promise<string | undefined>,
): Promise<string | undefined> {
  let isLate = false
  const timer = setTimeout(() => {
    isLate = true
    worker.kill('SIGKILL')
  }, limitMs)
  const failed = await work()
  clearTimeout(timer)
  return isLate ? `${NO_END} ${Math.round(limitMs / 1_000)} s` : failed
}
