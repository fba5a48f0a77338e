/** Writes the JavaScript and the types of the package into a folder. */
import { chmodSync, cpSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { fileURLToPath } from 'node:url'
import { bundle } from './bundle.ts'
import { writeDeclarations } from './declarations.ts'

interface Manifest {
  readonly bin: { readonly quorate: string }
  readonly exports: Readonly<Record<string, string | { readonly import: string }>>
}

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const PAGE = 'http/dashboard/page'
/** It reads the files of the page from beside itself. */
const PAGE_READER = 'http/dashboard/page-files'

/** For programs that inspect the commit log of a data directory. */
const LOG_FORMAT = 'runtime/storage/disk/commit-log-format'
/** `quorate bench` and `quorate sim` start them by their paths. */
const PROCESSES = ['tools/bench/harness/replica-process', 'tools/bench/matrix/cell-process', 'cli/tools/sim-process']

/** `cli/main` of `./dist/cli/main.js`. */
function moduleOf(file: string): string {
  return path.posix.relative('dist', file).replace(/\.js$/, '')
}

const manifest = JSON.parse(readFileSync(path.join(ROOT, 'package.json'), 'utf8')) as Manifest
const entries = Object.values(manifest.exports).flatMap((to) => (typeof to === 'string' ? [] : [moduleOf(to.import)]))
const command = moduleOf(manifest.bin.quorate)
const source = path.join(ROOT, 'src')

/** The ES modules, the command and its page: all that the child processes of tests need. */
export async function writeModules(dist: string): Promise<void> {
  await bundle({ source, dist, format: 'esm', entries: [...entries, command, ...PROCESSES, PAGE_READER, LOG_FORMAT] })
  chmodSync(path.join(dist, `${command}.js`), 0o755)
  cpSync(path.join(source, PAGE), path.join(dist, PAGE), { recursive: true, filter: (file) => !file.endsWith('.json') })
}

export async function writePackage(dist: string): Promise<void> {
  // After a failure the others still end, so that none writes into a folder that is being removed.
  const parts = await Promise.allSettled([
    writeDeclarations({ source, dist, entries }),
    writeModules(dist),
    bundle({ source, dist, format: 'cjs', entries: [...entries, PAGE_READER] }),
  ])
  for (const part of parts) if (part.status === 'rejected') throw part.reason
}
