/** Prints the table of src/core/advice/README.md, and each cell that misses a goal. Arguments select trials by a part of their name. */
import { compare, TUNED, UNTUNED, verdictsOn } from './trials.ts'

const wanted = process.argv.slice(2)
const trials = [...TUNED, ...UNTUNED].filter(({ name }) => wanted.every((part) => name.includes(part)))
const misses: string[] = []
console.log('| network and load | truth in the range | range narrow enough | medians |\n| --- | --- | --- | --- |')
for (const trial of trials) {
  const verdicts = Object.values(verdictsOn(await compare(trial)))
  console.log(
    `| ${trial.name} | ${verdicts.map((one) => `${one.cells - one.misses.length} of ${one.cells}`).join(' | ')} |`,
  )
  misses.push(...new Set(verdicts.flatMap((one) => one.misses.map((miss) => `${trial.name}, ${miss}`))))
}
console.log(misses.join('\n'))
