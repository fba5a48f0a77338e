/** Histories of Jepsen and Knossos: read as they are written, judged as registers, and refused with line and cause. */
import { describe, expect, test } from 'vitest'
import { parseEdn, type Edn } from '../../../../src/tools/check/history/edn.ts'
import {
  checkLinearizable,
  drawViolation,
  isJepsen,
  parseHistory,
  parseJepsen,
  type RegisterValue,
} from '../../../../src/tools/check/index.ts'

describe('EDN', () => {
  test.for<[string, Edn]>([
    ['nil', null],
    ['true', true],
    ['-12', -12],
    ['+3N', 3],
    ['1.5e3', 1500],
    ['2.50M', 2.5],
    ['9007199254740993', '9007199254740993'],
    [':a/b', ':a/b'],
    ['sym', 'sym'],
    [String.raw`"a \"b\" \n ü \u00e4 ; {"`, 'a "b" \n ü ä ; {'],
    [String.raw`[\( \space "x"]`, [String.raw`\(`, String.raw`\space`, 'x']],
    ['(1, 2 #_ 3 4)', [1, 2, 4]],
    ['#{3 1 2}', [1, 2, 3]],
    ['#inst "2024-01-01"', '2024-01-01'],
    ['{:a {"b" [nil]}, 1 :c}', { ':a': { b: [null] }, 1: ':c' }],
  ])('%s: is read', ([text, value]) => {
    expect(parseEdn(`{:v ${text}} ; behind it`)).toEqual([{ line: 1, value: { ':v': value } }])
  })

  test.for<[string, string]>([
    ['{:a 1}\n{:a', 'line 2: the "{" is never closed'],
    ['[{:a 1}\n', 'line 1: the "[" is never closed'],
    ['{:a "x\n}', 'line 1: a string is never closed'],
    ['{:a}', 'line 1: a map has a key without a value'],
    ['{:a 1}\n\n]', 'line 3: unexpected "]"'],
    ['[{:a 1}] 2', 'line 1: nothing may follow the "]"'],
    ['#_', 'line 1: the text ends in the middle of a value'],
    [`{:a ${'['.repeat(300)}`, 'more than 200 values are nested'],
  ])('%j: is refused', ([text, why]) => {
    expect(() => parseEdn(text)).toThrow(why)
  })
})

/** A write of 1, and a read that begins after it. */
function story(shown: string, { before = '', after = '' } = {}): string {
  return [
    `${before}{:type :invoke, :f :write, :value 1, :process 0, :time 5, :index 0}`,
    '{:type :info, :f :start, :process :nemesis, :time 6, :value "cut {off}"}',
    '; a comment',
    '{:type :ok, :f :write, :value 1, :process 0, :time 7, :index 1}',
    '{:process 1, :type :invoke, :f :read, :value nil, :time 4}',
    `{:process 1, :type :ok,\n :f :read, :value ${shown}}${after}`,
  ].join('\n')
}

function linesOf(text: string, initial: RegisterValue = null): readonly (readonly number[])[] {
  return checkLinearizable(parseJepsen(text), { initial }).violations.map(({ lines }) => lines)
}

describe('histories', () => {
  test.for([
    ['one operation after the other', {}],
    ['in a vector', { before: '[', after: ']' }],
    ['in a list', { before: '\n (', after: ')\n' }],
    ['as records', { before: '#jepsen.history.Op' }],
  ] as const)('%s: a stale read is found in its lines, and a fresh one is right', ([, around]) => {
    const first = 'before' in around && around.before.startsWith('\n') ? 2 : 1
    expect(isJepsen(story('1', around))).toBe(true)
    expect(linesOf(story('1', around))).toEqual([])
    expect(linesOf(story('nil', around))).toEqual([[first, first + 3, first + 4, first + 5]])
  })

  test('as JSON without keys: the same', () => {
    const op = (type: string, f: string, value: unknown, process: number): string =>
      JSON.stringify({ type, f, value, process, time: 1 })
    const text = [
      op('invoke', 'write', 1, 0),
      op('ok', 'write', 1, 0),
      '',
      op('invoke', 'read', null, 0),
      op('ok', 'read', 2, 0),
    ]
    expect(isJepsen(text.join('\n'))).toBe(true)
    expect(linesOf(text.join('\n'))).toEqual([[4, 5]])
  })

  test('histories of quorate: are not taken for those of Jepsen', () => {
    expect(isJepsen('{"type":"invoke","f":"read","process":0,"key":"k","time":1}')).toBe(false)
    expect(isJepsen('{"type":"invoke","f":"put","process":0,"value":"k","time":1}')).toBe(false)
  })

  test('with keys in the values: each key is a register', () => {
    const text = `
      {:type :invoke, :f :write, :value [:x 1], :process 0}
      {:type :ok, :f :write, :value [:x 1], :process 0}
      {:type :invoke, :f :cas, :value [:x [1 2]], :process 0}
      {:type :ok, :f :cas, :value [:x [1 2]], :process 0}
      {:type :invoke, :f :read, :value [7 nil], :process 0}
      {:type :ok, :f :read, :value [7 nil], :process 0}
      {:type :invoke, :f :read, :value [:x nil], :process "n1"}
      {:type :ok, :f :read, :value [:x 1], :process "n1"}`
    const { violations, checked } = checkLinearizable(parseJepsen(text))
    expect(checked).toBe(3)
    expect(violations.map(({ key, lines }) => [key, lines])).toEqual([[':x', [4, 5, 8, 9]]])
    expect(parseJepsen(text).at(-1)).toMatchObject({ process: 1 })
  })

  test('a first value: is there before any write', () => {
    const text = '{:type :invoke, :f :read, :value nil, :process 0}\n{:type :ok, :f :read, :value 0, :process 0}'
    expect(linesOf(text)).toEqual([[1, 2]])
    expect(linesOf(text, 0)).toEqual([])
  })

  test('an unknown write: may take effect later, and a failed one never', () => {
    const text = (end: string): string => `
{:type :invoke, :f :write, :value 3, :process 0}
{:type ${end}, :f :write, :value 3, :process 0}
{:type :invoke, :f :read, :value nil, :process 1}
{:type :ok, :f :read, :value 3, :process 1}`
    expect(linesOf(text(':info'))).toEqual([])
    expect(linesOf(text(':fail'))).toEqual([[4, 5]])
  })

  test.for<[string, string]>([
    ['{:type :invoke, :f :txn, :value [], :process 0}', 'line 1: :f is txn: only registers are checked'],
    ['{:type :begin, :f :read, :process 0}', 'line 1: :type is begin: use invoke, ok, fail, info'],
    ['{:f :read, :process 0}', 'line 1: :type is missing'],
    ['{:type :ok, :f :read}', 'line 1: :process is missing'],
    ['{:type :invoke, :f :cas, :value 3, :process 0}', 'line 1: the value of a cas must be [from to]'],
    ['[1 2]', 'line 1: 1 is not an operation'],
    [
      '{:type :invoke, :f :read, :value [1 nil], :process 0}\n{:type :invoke, :f :write, :value 3, :process 1}',
      'line 2: the value has no key',
    ],
  ])('%s: is refused', ([text, why]) => {
    expect(() => parseJepsen(text)).toThrow(why)
  })
})

test('empty lines in a history: findings name the lines of the file', () => {
  const line = (fields: object): string => JSON.stringify({ process: 0, key: 'k', time: 1, f: 'read', ...fields })
  const text = `\n\n${line({ type: 'invoke' })}\n\n${line({ type: 'ok', value: 3 })}\n`
  expect(checkLinearizable(parseHistory(text)).violations[0]?.lines).toEqual([3, 5])
})

test('the drawing of a violation: has a bar for each operation, and overlapping bars were concurrent', () => {
  const text = `
{:type :invoke, :f :write, :value 1, :process 0}
{:type :ok, :f :write, :value 1, :process 0}
{:type :invoke, :f :write, :value 2, :process 0}
{:type :invoke, :f :read, :value nil, :process 1}
{:type :ok, :f :read, :value 3, :process 1}
{:type :info, :f :write, :value 2, :process 0}`
  const drawing = drawViolation(parseJepsen(text), { lines: [2, 3, 4, 5, 6, 7] })
  expect(drawing).toBe(
    [
      'line 2, 3  process 0  |write 1|',
      'line 4, 7  process 0           |write 2 …',
      'line 5, 6  process 1            |read 3|',
    ].join('\n'),
  )
})
