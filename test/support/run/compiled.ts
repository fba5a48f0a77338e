/**
 * Tests import `src/….ts` and get compiled files, which Node.js loads by itself. Vitest would transform each source file,
 * evaluate it anew for each test file, and turn every use of an import into a call of a getter.
 */
import path from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Plugin } from 'vitest/config'
import { buildInto, SHARED } from '../built-cli.ts'

const SOURCE = fileURLToPath(new URL('../../../src', import.meta.url))
/** The configuration and the global set-up are separate instances of this module, in one process. */
const VARIABLE = 'TEST_DIST'

/** For `server.deps.external`. */
export const COMPILED = new RegExp(`/${SHARED}/dist/`)

export function compile(runFolder: string): void {
  process.env[VARIABLE] = buildInto(path.join(runFolder, SHARED))
}

export const compiled: Plugin = {
  name: 'compiled',
  enforce: 'pre',
  resolveId(id, importer) {
    const dist = process.env[VARIABLE]
    const file = path.resolve(path.dirname(importer ?? '.'), id)
    if (dist === undefined || !file.startsWith(SOURCE + path.sep) || !file.endsWith('.ts')) return undefined
    return path.join(dist, path.relative(SOURCE, file)).replace(/\.ts$/, '.js').replaceAll('\\', '/')
  },
}
