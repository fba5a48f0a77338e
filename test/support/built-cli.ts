/**
 * The two builds that the tests of a run share. Tests import the source compiled file by file. Their child processes load it joined
 * into few files, as it is published, and so start three times as fast.
 */
import { execFileSync } from 'node:child_process'
import { chmodSync, cpSync, mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const PAGE = path.join('http', 'dashboard', 'page')

/** The folders of the two builds, within the run's folder. */
export const MODULES = 'quorate-modules'
export const BUNDLED = 'quorate-bundled'

export interface BuiltCli {
  readonly main: string
  readonly remove: () => void
}

/** Makes a folder look like the installed package, and returns the path of its `dist`. */
export function packageIn(folder: string): string {
  mkdirSync(folder, { recursive: true })
  cpSync(path.join(ROOT, 'package.json'), path.join(folder, 'package.json'))
  // For everybody, as what is installed is.
  chmodSync(folder, 0o755)
  symlinkSync(path.join(ROOT, 'node_modules'), path.join(folder, 'node_modules'), 'junction')
  return path.join(realpathSync(folder), 'dist')
}

/** Compiles file by file, and returns the path of `dist`. */
export function buildInto(folder: string): string {
  const dist = packageIn(folder)
  const tsc = path.join(ROOT, 'node_modules', 'typescript', 'bin', 'tsc')
  const out = ['--outDir', dist, '--noCheck', '--isolatedDeclarations', 'false']
  const noTypes = ['--declaration', 'false']
  execFileSync(process.execPath, [tsc, '-p', path.join(ROOT, 'src'), ...out, ...noTypes], { stdio: 'inherit' })
  const filter = (file: string): boolean => !file.endsWith('.json')
  cpSync(path.join(ROOT, 'src', PAGE), path.join(dist, PAGE), { recursive: true, filter })
  return dist
}

/** A build of its own, for programs that run outside the tests. */
export function buildCli(): BuiltCli {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-built-'))
  const main = path.join(buildInto(folder), 'cli', 'main.js')
  return { main, remove: () => rmSync(folder, { recursive: true, force: true }) }
}

/** A file of the published build, by its path below `dist`. */
export function compiledFile(file: string): string {
  return path.join(tmpdir(), BUNDLED, 'dist', file)
}

/** A single module, for a program that needs one which is no entry point. It shares no state with the published build. */
export function moduleFile(file: string): string {
  return path.join(tmpdir(), MODULES, 'dist', file)
}

/** The entry point of the command line in the published build. */
export function sharedCli(): string {
  return compiledFile('cli/main.js')
}
