/**
 * Tests import `src/….ts` and get compiled files, which Node.js loads by itself. Vitest would transform each source file,
 * evaluate it anew for each test file, and turn every use of an import into a call of a getter.
 */
import path from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Plugin } from 'vitest/config'
import { writeModules } from '../../../scripts/build/package.ts'
import { buildInto, BUNDLED, MODULES, packageIn } from '../built-cli.ts'

const SOURCE = fileURLToPath(new URL('../../../src', import.meta.url))
/** The configuration and the global set-up are separate instances of this module, in one process. */
const VARIABLE = 'TEST_DIST'

/** For `server.deps.external`. */
export const COMPILED = new RegExp(`/(${MODULES}|${BUNDLED})/dist/`)

export async function compile(runFolder: string): Promise<void> {
  process.env[VARIABLE] = buildInto(path.join(runFolder, MODULES))
  await writeModules(packageIn(path.join(runFolder, BUNDLED)))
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
