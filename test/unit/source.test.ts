/**
 * The source itself: imports point one way, the core knows neither time nor machine, and everything fits a screen.
 *
 * The checker is itself tested: each rule has cases that it must find, and look-alikes that it must leave alone.
 */
import { readFileSync, readdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'
import { missingFiles } from './source/named-files.ts'
import { findings, type SourceFile } from './source/rules.ts'
import { codeOf, functionsOf, importsOf } from './source/scan.ts'

const SOURCE_DIR = fileURLToPath(new URL('../../src/', import.meta.url))

function readSource(): SourceFile[] {
  const paths = readdirSync(SOURCE_DIR, { recursive: true, encoding: 'utf8' })
    .map((path) => path.replaceAll('\\', '/'))
    .filter((path) => path.endsWith('.ts'))
  return paths.toSorted().map((path) => ({ path, text: readFileSync(SOURCE_DIR + path, 'utf8') }))
}

const HEAD = '/**\n * What it is for.\n */\n'

/** What is found in one file whose head comment is in order. */
function problems(path: string, body: string): string[] {
  return findings([{ path, text: HEAD + body }]).map(({ problem }) => problem)
}

function linesOf(count: number): string {
  return '  step()\n'.repeat(count)
}

test('source: every file keeps the house rules', () => {
  const files = readSource()
  expect(files.map(({ path }) => path)).toEqual(
    expect.arrayContaining(['index.ts', 'core/protocol/step.ts', 'core/replica/replica.ts']),
  )
  expect(findings(files).map(({ path, line, problem }) => `src/${path}:${line} ${problem}`)).toEqual([])
})

describe('files that comments name', () => {
  test('all exist', () => {
    const root = fileURLToPath(new URL('../../', import.meta.url))
    const below = (folder: string): string[] =>
      readdirSync(root + folder, { recursive: true, encoding: 'utf8' }).map(
        (path) => `${folder}/${path.replaceAll('\\', '/')}`,
      )
    const existing = [...readdirSync(root), ...['src', 'test', 'bench', 'scripts', 'docs', 'examples'].flatMap(below)]
    const files = existing
      .filter((path) => path.endsWith('.ts'))
      .map((path) => ({ path, text: readFileSync(root + path, 'utf8') }))
    expect(missingFiles(files, existing)).toEqual([])
  })

  test.for([
    ['// See put.ts and ap/put.ts.', []],
    [' * As in ../ap/put.ts, and in *.test.ts.', []],
    ["const name = 'gone.ts'", []],
    ['/** See `gone.ts`. */', ['src/core/base/hash.ts:1 gone.ts']],
    ['// See base/put.ts.', ['src/core/base/hash.ts:1 base/put.ts']],
  ] as const)('%s', ([text, missing]) => {
    expect(missingFiles([{ path: 'src/core/base/hash.ts', text }], ['src/core/ap/put.ts'])).toEqual(missing)
  })
})

describe('direction', () => {
  test.for([
    ['core/base/hash.ts', '../model/records/record.ts', 'core/base -> core/model/records'],
    ['core/model/records/record.ts', '../paxos/change.ts', 'core/model/records -> core/model/paxos'],
    ['core/protocol/message.ts', '../ap/put.ts', 'core/protocol -> core/ap'],
    ['core/replica/replica.ts', '../../runtime/engine.ts', 'core/replica -> runtime'],
    ['runtime/storage/storage.ts', './disk/commit-log.ts', 'runtime/storage -> runtime/storage/disk'],
    ['runtime/links/outbox.ts', '../engine.ts', 'runtime/links -> runtime'],
    ['runtime/engine.ts', '../api/node/node.ts', 'runtime -> api/node'],
    ['tools/sim/run.ts', '../../runtime/engine.ts', 'tools/sim -> runtime'],
    ['tools/check/index.ts', '../../core/protocol/step.ts', 'tools/check -> core/protocol'],
    ['index.ts', './cli/main.ts', '. -> cli'],
  ] as const)('%s importing %s is found', ([path, specifier, arrow]) => {
    const found = [`wrong arrow: ${arrow}`]
    expect(problems(path, `import type { A } from '${specifier}'\n`)).toEqual(found)
    expect(problems(path, `export {\n  a,\n  b,\n} from '${specifier}'\n`)).toEqual(found)
    expect(problems(path, `const a = import('${specifier}')\n`)).toEqual(found)
  })

  test.for([
    ['core/ap/get.ts', '../model/records/record.ts'],
    ['core/protocol/message.ts', './notice.ts'],
    ['runtime/storage/disk/level-storage.ts', '../storage.ts'],
    ['runtime/storage/disk/level-format.ts', 'classic-level'],
    ['tools/check/index.ts', '../../core/model/quorum/tally.ts'],
    ['index.ts', './api/open.ts'],
  ] as const)('%s importing %s is left alone', ([path, specifier]) => {
    expect(problems(path, `import { a } from '${specifier}'\n`)).toEqual([])
  })

  test('the simulator may import the types of the checkers, and only types', () => {
    expect(problems('tools/sim/run.ts', "import type { A } from '../check/index.ts'\n")).toEqual([])
    expect(problems('tools/sim/run.ts', "import { a } from '../check/index.ts'\n")).toHaveLength(1)
  })

  test('the core imports no package and nothing of Node', () => {
    expect(problems('core/base/hash.ts', "import { hash } from 'node:crypto'\n")).toContain(
      'the core imports node:crypto',
    )
    expect(problems('core/base/hash.ts', "import 'ws'\n")).toEqual(['the core imports ws'])
  })

  test.for(['core/sundries/a.ts', 'core/a.ts', 'api/maps/more/a.ts'])('%s, which has no layer, is found', (path) => {
    expect(problems(path, '')).toEqual(['stands in a folder that has no layer'])
  })
})

describe('words', () => {
  test.for([
    ['new Promise(() => {})', 'Promise'],
    ['async function a() {}', 'async'],
    ['await a', 'await'],
    ['setTimeout(a, 1)', 'setTimeout'],
    ['setInterval(a, 1)', 'setInterval'],
    ['setImmediate(a)', 'setImmediate'],
    ['Date.now()', 'Date'],
    ['Math.random()', 'Math.random'],
    ['process.hrtime()', 'process'],
    ['console.log(a)', 'console'],
    ['Buffer.alloc(1)', 'Buffer'],
    ['performance.now()', 'performance'],
    ['`at ${Date.now()}`', 'Date'],
    ['const half = a / 2; Date.now() / 2', 'Date'],
  ] as const)('%s in the core is found', ([code, word]) => {
    expect(problems('core/replica/replica.ts', `${code}\n`)).toEqual([`banned in the core: ${word}`])
  })

  test.for([
    '// A Promise would not do here.',
    '/* Date.now() */',
    "const text = 'await the process'",
    'const text = "it\\"s Date"',
    'const text = `Date`',
    'const pattern = /[/"]Date\'/',
    'const updateDate = new ArrayBuffer(8)',
    'Math.floor(a)',
  ])('%s in the core is left alone', (code) => {
    expect(problems('core/replica/replica.ts', `${code}\n`)).toEqual([])
  })

  test('outside the core, every word is free', () => {
    expect(problems('runtime/engine.ts', 'await Promise.resolve(Date.now())\n')).toEqual([])
  })
})

describe('size', () => {
  test.for([
    ['function', 'function long(a: number, b = {}): void {', '}'],
    ['method', 'class A {\n  #long(): ReadonlyMap<string, () => void> {', '  }\n}'],
    ['getter', 'class A {\n  get long(): number {', '  }\n}'],
    ['constructor', 'class A {\n  constructor() {', '  }\n}'],
    ['generator', 'function* long(): Iterable<number> {', '}'],
    ['arrow', 'const long = (a: number): number => {', '}'],
    ['arrow with one bare parameter', 'const long = a => {', '}'],
    ['callback', 'list.forEach((a) => {', '})'],
    ['return type in braces', 'function long(): { a: number; b: string } {', '}'],
    ['type guard', 'function long(a: unknown): a is string {', '}'],
  ] as const)('a %s of 61 lines is found, one of 60 is not', ([, open, close]) => {
    expect(problems('core/replica/replica.ts', `${open}\n${linesOf(58)}${close}\n`)).toEqual([])
    expect(problems('core/replica/replica.ts', `${open}\n${linesOf(59)}${close}\n`)).toEqual([
      'a function of 61 lines, at most 60',
    ])
  })

  test('parameters on lines of their own count', () => {
    const code = `function long({\n  a,\n  b,\n}: Parameters): void {\n${linesOf(56)}}\n`
    expect(problems('core/replica/replica.ts', code)).toEqual(['a function of 61 lines, at most 60'])
  })

  test.for(['class A {', 'const table = {', 'if (a) {', 'for (const a of list) {', 'switch (a) {', 'interface A {'])(
    'a long "%s" is no function',
    (open) => {
      expect(problems('core/replica/replica.ts', `${open}\n${linesOf(70)}}\n`)).toEqual([])
    },
  )
})

describe('shape', () => {
  test.for([
    ['core/base/hash.ts', 'export default 1', 'a default export'],
    ['core/base/hash.ts', 'export { a as default }', 'a default export'],
    ['core/base/hash.ts', 'export enum Colour {\n  red,\n}', 'an enum'],
    ['core/base/hash.ts', 'const enum Colour {}', 'an enum'],
  ] as const)('%s with %s is found', ([path, code, problem]) => {
    expect(problems(path, `${code}\n`)).toEqual([problem])
  })

  test.for(['core/base/utils.ts', 'runtime/helpers.ts', 'tools/sim/types.ts', 'cli/common.ts', 'api/manager.ts'])(
    '%s is named after no idea',
    (path) => {
      expect(problems(path, '')).toEqual(['named after no idea (utils, helpers, common, types, manager)'])
    },
  )

  test('a file without a head comment is found, also behind a line for the shell', () => {
    const bare = (text: string): number => findings([{ path: 'cli/main.ts', text }]).length
    expect(bare('import { a } from "./a.ts"\n')).toBe(1)
    expect(bare('#!/usr/bin/env node\nrun()\n')).toBe(1)
    expect(bare('#!/usr/bin/env node\n/** The command line. */\nrun()\n')).toBe(0)
  })
})

test('names: a type of the core with the name of an exported one is found, and two local ones are not', () => {
  const found = (first: string): string[] =>
    findings([
      { path: 'core/base/a.ts', text: `${HEAD}${first} Turn {}\n` },
      { path: 'core/ap/b.ts', text: `${HEAD}interface Turn {}\n` },
    ]).map(({ problem }) => problem)
  expect([found('export class'), found('interface')]).toEqual([['Turn is exported by core/base/a.ts'], []])
})

test('names: two exported functions of the core with one name are found, and a local one beside them is not', () => {
  const found = (second: string): string[] =>
    findings([
      { path: 'core/base/a.ts', text: `${HEAD}export function sizeOf() {}\n` },
      { path: 'core/ap/b.ts', text: `${HEAD}${second} sizeOf() {}\n` },
    ]).map(({ problem }) => problem)
  expect([found('export function'), found('function')]).toEqual([['sizeOf is exported by core/ap/b.ts'], []])
})

describe('scanner', () => {
  test('code keeps its offsets when comments and strings go', () => {
    const text = "a('x', `y${b('z')}`) // c\n/* d\n */ e / f / g"
    const code = codeOf(text)
    expect(code).toHaveLength(text.length)
    expect(code).toBe("a(' ', ` ${b(' ')}`)     \n    \n    e / f / g")
  })

  test('imports are read with their lines, and those in comments and strings are not', () => {
    const text = "// import { a } from './a.ts'\nimport {\n  b,\n} from './b.ts'\nconst c = \"import './c.ts'\"\n"
    expect(importsOf(text)).toEqual([{ specifier: './b.ts', typeOnly: false, line: 4 }])
  })

  test('nested functions are measured each', () => {
    const text = 'function outer() {\n  return () => {\n    a()\n  }\n}\n'
    expect(functionsOf(text)).toEqual([
      { line: 2, lines: 3 },
      { line: 1, lines: 5 },
    ])
  })
})
