/**
 * The source, compiled file by file: its command line starts three times as fast as the sources do.
 */
import { execFileSync } from 'node:child_process'
import { chmodSync, cpSync, mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const PAGE = path.join('http', 'dashboard', 'page')

/** The folder of the build that all tests of a run share, within the run's folder. */
export const SHARED = 'quorate-compiled'

export interface BuiltCli {
  readonly main: string
  readonly remove: () => void
}

/** Returns the path of `dist`. */
export function buildInto(folder: string): string {
  mkdirSync(folder, { recursive: true })
  const dist = path.join(realpathSync(folder), 'dist')
  const tsc = path.join(ROOT, 'node_modules', 'typescript', 'bin', 'tsc')
  const out = ['--outDir', dist, '--noCheck', '--isolatedDeclarations', 'false']
  const noTypes = ['--declaration', 'false']
  execFileSync(process.execPath, [tsc, '-p', path.join(ROOT, 'src'), ...out, ...noTypes], { stdio: 'inherit' })
  const filter = (file: string): boolean => !file.endsWith('.json')
  cpSync(path.join(ROOT, 'src', PAGE), path.join(dist, PAGE), { recursive: true, filter })
  cpSync(path.join(ROOT, 'package.json'), path.join(folder, 'package.json'))
  // For everybody, as what is installed is.
  chmodSync(folder, 0o755)
  symlinkSync(path.join(ROOT, 'node_modules'), path.join(folder, 'node_modules'), 'junction')
  return dist
}

/** A build of its own, for programs that run outside the tests. */
export function buildCli(): BuiltCli {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-built-'))
  const main = path.join(buildInto(folder), 'cli', 'main.js')
  return { main, remove: () => rmSync(folder, { recursive: true, force: true }) }
}

/** A file of the shared build, by its path below `dist`. */
export function compiledFile(file: string): string {
  return path.join(tmpdir(), SHARED, 'dist', file)
}

/** The entry point of the command line in the shared build. */
export function sharedCli(): string {
  return compiledFile('cli/main.js')
}
