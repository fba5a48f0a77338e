/** The search for one valid order: it finds that of a crowded key, and never one where there is none. */
import { property } from 'fast-check'
import { expect, test } from 'vitest'
import { CheckerFindings } from '../../../../src/tools/check/history/verdict.ts'
import { checkLinearizable, type RegisterLine } from '../../../../src/tools/check/index.ts'
import { registersOf } from '../../../../src/tools/check/registers/register-operations.ts'
import { hasWitness } from '../../../../src/tools/check/registers/witness.ts'
import { holds } from '../../../support/property.ts'
import { Choices, decisions } from './choices.ts'
import { DrawnRegister } from './drawn-registers.ts'
import { isLinearizable } from './naive-registers.ts'

/** Reads, writes and compares of a key whose leader was away for seconds, each with its start and its end. `-` is absent. */
const CROWDED = `
  r-@0,1 w23@2,7 w-@3,4 r23@5,6 r23@8,9 c23>29@10,12 w30@11,13 w-@14,15 w33@16,17 r33@18,19 c33>34@20,27 r33@21,22
  r33@23,26 r33@24,25 r34@28,29 r34@30,31 w-@32,33 r-@34,35 w40@36,37 w41@38,39 r41@40,41 w-@42,100 r41@43,101
  r-@44,116 c109>49@45,151 w50@46,102 w52@47,103 w-@48,133 w55@49,104 w58@50,105 r58@51,106 w-@52,134 c->64@53,154
  w66@54,135 r-@55,117 r58@56,107 r105@57,143 r-@58,118 c64>70@59,155 r58@60,108 r-@61,119 w77@62,109 r-@63,120
  r-@64,110 r-@65,111 c->80@66,132 r-@67,112 r41@68,113 w85@69,136 w-@70,137 r-@71,121 r-@72,122 r-@73,123 w90@74,138
  w94@75,140 r-@76,124 c->97@77,139 r41@78,114 r-@79,125 w99@80,141 r41@81,115 c105>102@82,146 r-@83,126 w105@84,142
  c102>107@85,147 r105@86,144 w108@87,158 c107>109@88,150 r-@89,127 r-@90,128 c108>112@91,159 w-@92,152 r105@93,145
  w119@94,161 r-@95,129 r-@96,130 r-@97,131 c119>122@98,162 w-@99,153 r107@148,149 r70@156,157 w125@160,163 w-@164,167
  c->126@165,168 w-@166,169 r-@170,171 w-@172,174 r-@173,175 r-@176,177 r-@178,179`

function historyOf(text: string): RegisterLine[] {
  const lines = [...text.matchAll(/([rwc])(\S+)@(\d+),(\d+)/g)].flatMap(
    ([, letter, given = '', start, end], process) => {
      const values = given.split('>').map((one) => (one === '-' ? null : one))
      const f = letter === 'r' ? 'read' : letter === 'w' ? 'write' : 'cas'
      const value = f === 'cas' ? values : values[0]
      return [
        { process, key: 'x', f, type: 'invoke', time: Number(start), ...(f !== 'read' && { value }) },
        { process, key: 'x', f, type: 'ok', time: Number(end), value },
      ]
    },
  )
  return lines.toSorted((a, b) => a.time - b.time) as RegisterLine[]
}

test('dozens of overlapping operations: are decided within a small budget', () => {
  expect(checkLinearizable(historyOf(CROWDED), { workMax: 200_000 })).toMatchObject({ ok: true, undecided: [] })
})

test('the same with a last read of an overwritten value: is not right', () => {
  expect(checkLinearizable(historyOf(`${CROWDED} r41@900,901`), { workMax: 200_000 }).ok).toBe(false)
})

test('any history: has a witness only if the slow judge finds an order', async () => {
  const tally = { found: 0, broken: 0 }
  await holds(
    property(decisions(200), (drawn) => {
      const small = { processes: 4, values: 3, operationsMax: 9, lieOneIn: 5, infoOneIn: 6 }
      const history = new DrawnRegister(new Choices(drawn), small).lines
      const [register] = registersOf(history, new CheckerFindings())
      const isFound = hasWitness({ operations: register?.operations ?? [], workMax: 100_000 })
      const isValid = isLinearizable(history, { settling: false })
      expect(isFound && !isValid).toBe(false)
      tally.found += Number(isFound)
      tally.broken += Number(!isValid)
    }),
    { numRuns: 1_000 },
  )
  expect(Math.min(tally.found, tally.broken)).toBeGreaterThan(100)
})
