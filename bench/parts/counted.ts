/** Parts whose figures are counted in virtual time. None depends on the machine, so a missed goal fails the run. */
import { GOAL_COLUMNS, goalRow, type Part, type Row } from '../../src/tools/bench/report/section.ts'

export function atMost(bound: number, { name, value, unit }: { name: string; value: number; unit: string }): Row {
  const measured = `${Number(value.toFixed(2))} ${unit}`
  return goalRow({
    name,
    measured,
    against: '',
    goal: { ratio: value, relation: 'at most', bound },
    figures: { value },
  })
}

interface Counted extends Pick<Part, 'name' | 'about'> {
  readonly title: string
  readonly note: string
  /** By the name that the progress line shows. */
  readonly stories: Readonly<Record<string, () => Promise<readonly Row[]>>>
}

export function countedPart({ name: part, about, title, note, stories }: Counted): Part {
  return {
    name: part,
    about,
    async run(_scale, progress) {
      const rows: Row[] = []
      for (const [name, measure] of Object.entries(stories)) {
        progress.step(name)
        rows.push(...(await measure()))
      }
      const failures = rows.flatMap(({ name, goal, cells }) => (goal?.met === false ? [`${name}: ${cells[0]}`] : []))
      return [{ part, title, columns: GOAL_COLUMNS, rows, notes: [note], failures }]
    },
  }
}
