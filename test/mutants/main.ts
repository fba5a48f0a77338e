/**
 * `npm run mutants`: breaks each rule that keeps data safe, one at a time, and shows which test notices.
 */
import { fileURLToPath } from 'node:url'
import type { Command, Input } from '../../src/cli/terminal/command.ts'
import { UsageError } from '../../src/cli/terminal/failure.ts'
import type { Output } from '../../src/cli/terminal/output.ts'
import { runScript } from '../support/script.ts'
import { AREAS, type Area } from './areas.ts'
import { draw, type Drawn } from './draw.ts'
import { EQUIVALENT } from './equivalent.ts'
import { Laboratory, type Catch } from './laboratory.ts'
import { mutated, type Mutant } from './mutant.ts'
import { MUTANTS, TABLES } from './mutants.ts'

const command: Command = {
  name: 'mutants',
  call: 'npm run mutants --',
  summary: 'Break the rules on which data depends, one at a time, and show which test notices.',
  positionals: [],
  options: {
    drawn: { help: 'try mutants that are drawn mechanically, each against the tests that reach it' },
    area: {
      value: 'NAME',
      multiple: true,
      help: `with --drawn, only this area: ${Object.keys(AREAS).join(', ')}. All but broad by default`,
    },
    seed: { value: 'N', help: 'with --drawn, another sample. 0 by default' },
    table: { value: 'NAME', help: `try only this table: ${Object.keys(TABLES).join(', ')}` },
    only: { value: 'NAME', multiple: true, help: 'try only this mutant' },
  },
  notes: `Each mutant changes one place in a temporary copy of the source. Then the tests that should notice, the tests of the core
and a short simulation run, until one of them fails. The command exits with 1 if nothing notices a mutant, and with 2 for an
invalid command line or a mutant whose place is not in the source exactly once.`,
  examples: ['npm run mutants', 'npm run mutants -- --drawn', 'npm run mutants -- --drawn --area seal --seed 7'],
  run: main,
}

interface Result extends Pick<Mutant, 'name' | 'file' | 'breaks' | 'equivalent'> {
  /** Omitted if nothing noticed. */
  readonly caught?: Catch
}

const SOURCE = fileURLToPath(new URL('../..', import.meta.url))

/** The mutants to try. Throws if one is unknown, or any of the table no longer fits the source. */
function chosen(only: readonly string[]): readonly Mutant[] {
  const unknown = only.filter((name) => !MUTANTS.some((mutant) => mutant.name === name))
  if (unknown.length > 0) throw new UsageError(`there is no mutant ${unknown.join(', ')}`)
  const lost = MUTANTS.filter((mutant) => mutated(SOURCE, mutant) === undefined)
  if (lost.length > 0) {
    const places = lost.map(({ name, file }) => `\n  ${name} (src/${file})`)
    throw new UsageError(
      `the text before the change is not in its file exactly once; adapt test/mutants:${places.join('')}`,
    )
  }
  return MUTANTS.filter(({ name }) => only.length === 0 || only.includes(name))
}

type DrawnMutant = Drawn & Pick<Mutant, 'breaks' | 'equivalent'>

/** Mutants that share a laboratory. */
interface Trial {
  readonly mutants: readonly (Mutant | DrawnMutant)[]
  readonly area?: Area
  /** All that were drawn. The others show which tests are near. */
  readonly sample?: readonly Drawn[]
}

function drawn(names: readonly string[], only: readonly string[], seed: number): readonly Trial[] {
  const usual = Object.keys(AREAS).filter((name) => AREAS[name]?.isLenient !== true)
  const trials = (names.length === 0 ? usual : names).map((name) => {
    const area = Object.hasOwn(AREAS, name) ? AREAS[name] : undefined
    if (area === undefined) throw new UsageError(`there is no area ${name}`)
    const sample = draw(SOURCE, area, seed)
    const wanted = sample.filter((mutant) => only.length === 0 || only.includes(mutant.name))
    return { area, sample, mutants: wanted.map(explained) }
  })
  const unknown = only.filter((name) => !trials.some(({ mutants }) => mutants.some((mutant) => mutant.name === name)))
  if (unknown.length > 0) throw new UsageError(`the sample has no mutant ${unknown.join(', ')}`)
  return trials.filter(({ mutants }) => mutants.length > 0)
}

function explained(mutant: Drawn): DrawnMutant {
  const { name, file, line, change } = mutant
  const equivalent = EQUIVALENT[name]
  return { ...mutant, breaks: `src/${file}:${line} ${change}`, ...(equivalent !== undefined && { equivalent }) }
}

function textOf({ name, breaks, caught, equivalent }: Result): string {
  if (caught !== undefined) return `caught    ${name}: by ${caught.stage}, ${caught.by}`
  return equivalent === undefined ? `SURVIVES  ${name}: ${breaks}` : `same      ${name}: ${equivalent}`
}

async function resultsOf({ mutants, area, sample = [] }: Trial, output: Output): Promise<readonly Result[]> {
  const laboratory = new Laboratory(SOURCE)
  const results: Result[] = []
  try {
    if (area !== undefined) {
      output.progress('running the tests once, to see which reach each mutant')
      await laboratory.prepare(area, sample)
    }
    for (const mutant of mutants) {
      output.progress(`${results.length} of ${mutants.length} done, now: ${mutant.name}`)
      const caught = await ('switched' in mutant ? laboratory.tryDrawn(mutant) : laboratory.try(mutant))
      const { name, file, breaks, equivalent } = mutant
      const result = { name, file, breaks, ...(equivalent !== undefined && { equivalent }), ...(caught && { caught }) }
      results.push(result)
      if (!output.json) output.print(result, textOf(result))
    }
  } finally {
    await laboratory.close()
  }
  return results
}

async function main(input: Input, output: Output): Promise<void> {
  const [only, areas, isDrawn] = [input.texts('only'), input.texts('area'), input.flag('drawn')]
  const seed = input.number('seed', { min: 0, max: Number.MAX_SAFE_INTEGER })
  if ((areas.length > 0 || seed !== undefined) && !isDrawn) throw new UsageError('--area and --seed need --drawn')
  const table = input.choice('table', Object.keys(TABLES))
  if (table !== undefined) input.rejectConflicts('table', ['drawn', 'only'])
  const named = table === undefined ? only : (TABLES[table] ?? []).map(({ name }) => name)
  const results: Result[] = []
  for (const trial of isDrawn ? drawn(areas, only, seed ?? 0) : [{ mutants: chosen(named) }]) {
    results.push(...(await resultsOf(trial, output)))
  }
  const surviving = results.filter(({ caught, equivalent }) => caught === undefined && equivalent === undefined)
  const mistaken = results.filter(({ caught, equivalent }) => caught !== undefined && equivalent !== undefined)
  if (output.json) output.print(results, '')
  output.remark(`${results.length} mutants, ${surviving.length} survive`)
  for (const { name } of mistaken) output.fail(`${name} is called equivalent, and is caught`)
  if (surviving.length + mistaken.length > 0) process.exitCode = 1
}

await runScript(command)
