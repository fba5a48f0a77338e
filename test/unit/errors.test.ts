/**
 * Error codes: the type, the documentation and the source name the same ones.
 */
import { readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseSync } from 'oxc-parser'
import { describe, expect, test } from 'vitest'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const textOf = (file: string): string => readFileSync(path.join(ROOT, file), 'utf8')

type Syntax = Readonly<Record<string, unknown>>

/** The codes that a file gives to errors. Those that it only compares with do not count, nor do names of variables. */
function codesGivenIn(file: string, text: string): string[] {
  if (!text.includes('QUORATE_')) return []
  const codes: string[] = []
  const visit = (syntax: unknown, isGiven: boolean): void => {
    if (Array.isArray(syntax)) {
      for (const part of syntax) visit(part, isGiven)
      return
    }
    if (typeof syntax !== 'object' || syntax === null) return
    const { type, value, key, id, ...rest } = syntax as Syntax
    if (type === 'Literal' && isGiven && typeof value === 'string' && value.startsWith('QUORATE_')) codes.push(value)
    // `new QuorateError(…)`, `{ code: … }`, `const code = …`, and the branches of a choice in their place.
    const isChoice = type === 'ConditionalExpression' || type === 'LogicalExpression' || type === 'TSAsExpression'
    const name = ((key ?? id) as { readonly name?: unknown } | null | undefined)?.name
    const isCode = typeof name === 'string' && /code$/i.test(name)
    visit(value, isCode)
    for (const [part, syntaxOfPart] of Object.entries(rest)) {
      const isPlace = (type === 'NewExpression' && part === 'arguments') || (type === 'VariableDeclarator' && isCode)
      visit(syntaxOfPart, isPlace || (isChoice && isGiven && part !== 'test'))
    }
  }
  visit(parseSync(file, text).program, false)
  return codes
}

/** The members of the type `ErrorCode`. */
const TYPE = /type ErrorCode =([^]*?)\n\n/.exec(textOf('src/core/base/errors.ts'))?.[1] ?? ''
const CODES = [...TYPE.matchAll(/'(QUORATE_\w+)'/g)].map(([, code = '']) => code).toSorted()

test('error codes: there are some', () => {
  expect(CODES).toEqual(expect.arrayContaining(['QUORATE_CLOSED', 'QUORATE_TIMEOUT', 'QUORATE_UNAVAILABLE']))
})

test('error codes: each has a section of docs/reference/errors.md, and no other has one', () => {
  const sections = textOf('docs/reference/errors.md').split(/^## /m).slice(1)
  const documented = sections.map((section) => section.split('\n', 1)[0] ?? '').filter((head) => /^[A-Z_]+$/.test(head))
  expect(documented.toSorted()).toEqual(CODES)
  const empty = sections.filter((section) => section.split('\n').slice(1).join('').trim().length < 40)
  expect(empty).toEqual([])
})

test('error codes: the source gives errors each of them, and no other', () => {
  const files = readdirSync(path.join(ROOT, 'src'), { recursive: true, encoding: 'utf8' }).filter(
    (file) => file.endsWith('.ts') && !file.endsWith('.d.ts'),
  )
  const given = files.flatMap((file) => codesGivenIn(file, textOf(path.join('src', file))))
  expect([...new Set(given)].toSorted()).toEqual(CODES)
})

describe('a code in the source', () => {
  test.for([
    [`throw new QuorateError('QUORATE_A', 'why')`],
    [`fail({ code: 'QUORATE_A', why })`],
    [`const FAILURE = { errorCode: 'QUORATE_A' } as const`],
    [`const failure = { code: 'QUORATE_A' as const }`],
    [`const code = error.code === 'QUORATE_B' ? 'QUORATE_A' : other`],
    [`throw new QuorateError(other ?? 'QUORATE_A', 'why')`],
  ])('%s: is given', ([code = '']) => {
    expect(codesGivenIn('a.ts', code)).toEqual(['QUORATE_A'])
  })

  test.for([
    [`if (error.code === 'QUORATE_A') return`],
    [`const isKnown = ['QUORATE_A'].includes(error.code)`],
    [`const secret = process.env['QUORATE_A']`],
    [`const VARIABLE = 'QUORATE_A'`],
  ])('%s: is not given', ([code = '']) => {
    expect(codesGivenIn('a.ts', code)).toEqual([])
  })
})
