/**
 * The package's types: every entry point exports the types that its functions and options take and give.
 */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { unexportedTypes } from '../unit/source/declarations.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const { exports } = JSON.parse(readFileSync(path.join(ROOT, 'package.json'), 'utf8')) as {
  exports: Record<string, string | { import: string }>
}
const ENTRIES = Object.entries(exports).flatMap(([subpath, target]) =>
  typeof target === 'string' ? [] : [{ subpath, file: path.relative('dist', target.import).replace(/js$/, 'd.ts') }],
)

describe('types of the entry points', () => {
  let folder: string
  beforeAll(() => {
    folder = mkdtempSync(path.join(tmpdir(), 'quorate-types-'))
    const args = ['-p', 'src', '--emitDeclarationOnly', '--outDir', folder]
    execFileSync(path.join(ROOT, 'node_modules/.bin/tsc'), args, { cwd: ROOT, stdio: 'pipe' })
  }, 120_000)
  afterAll(() => rmSync(folder, { recursive: true, force: true }))

  test('there are some', () => {
    expect(ENTRIES.map(({ subpath }) => subpath)).toEqual(expect.arrayContaining(['.', './quorum', './sim']))
  })

  test.for(ENTRIES)('$subpath: exports every type that its signatures show', ({ file }) => {
    // Adapters take a map of `quorate`, the HTTP side takes a store, and a simulated test gets nodes.
    const beside = /^(?:adapters|http|tools\/testing)/.test(file) ? path.join(folder, 'index.d.ts') : undefined
    expect(unexportedTypes(path.join(folder, file), undefined, beside)).toEqual([])
  })
})

/** What is missing from `/index.d.ts`, where `/part.d.ts` has the given text. */
function missing(index: string, part: string): string[] {
  const files: Record<string, string> = { '/index.d.ts': index, '/part.d.ts': part }
  return unexportedTypes('/index.d.ts', (file) => files[file] ?? '')
}

describe('a type that is shown and not exported', () => {
  test.for([
    ['a result', 'export declare function open(): Promise<Hidden>'],
    ['a parameter', 'export declare function open(options?: Hidden): void'],
    ['a property', 'export interface open { readonly some: readonly Hidden[] }'],
    ['a type argument of a base', 'export declare class open extends Map<string, Hidden> {}'],
    ['a base', 'export interface open extends Hidden {}'],
    ['a constructor that can be called', 'export declare class open { constructor(some: Hidden) }'],
  ] as const)('%s: is found', ([, declaration]) => {
    const hidden = 'export interface Hidden { readonly a: number }\n'
    expect(missing(`export { open } from './part.ts'`, hidden + declaration)).toEqual(['Hidden, which open shows'])
    expect(missing(`export { open, type Hidden as Shown } from './part.ts'`, hidden + declaration)).toEqual([])
  })

  test.for([
    ['a type parameter', 'export declare function open<Hidden>(some: Hidden): Hidden'],
    ['a private member', 'export declare class open { private some: Hidden }'],
    ['a type of Node', `import type { Hidden } from 'node:fs'\nexport declare function open(): Hidden`],
    ['a type of the language', 'export declare function open(): Promise<Uint8Array>'],
  ] as const)('%s: is none', ([, declaration]) => {
    expect(missing(`export { open } from './part.ts'`, declaration)).toEqual([])
  })

  test('the constructor of a class that is exported as a type: is none', () => {
    const part = 'interface Hidden {}\nexport declare class Store { constructor(some: Hidden) }'
    expect(missing(`export type { Store } from './part.ts'`, part)).toEqual([])
  })

  test('a type of another package: is found, since its types need not be installed', () => {
    const part = `import type { WebSocket } from 'ws'\nexport declare function open(): WebSocket`
    expect(missing(`export { open } from './part.ts'`, part)).toEqual(['WebSocket, which open shows'])
  })
})
