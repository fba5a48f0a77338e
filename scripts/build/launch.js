/**
 * Runs a program of the clone on the build in `dist`, as `node launch.js PROGRAM [ARGUMENT…]`. If the build is missing, or older
 * than the source, it is made first.
 *
 * This file is JavaScript, since loading a compiler of TypeScript would take longer than most commands.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import path from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
/** main.ts writes this file last, with the time at which the build began. */
const STAMP = path.join(ROOT, 'dist', '.built')

/**
 * Folders count too, since their time shows that a file was deleted or renamed.
 * @param {string} file
 * @param {number} sinceMs
 * @returns {boolean}
 */
function hasChanged(file, sinceMs) {
  const stats = statSync(file, { throwIfNoEntry: false })
  if (stats === undefined) return false
  if (stats.mtimeMs > sinceMs) return true
  return stats.isDirectory() && readdirSync(file).some((name) => hasChanged(path.join(file, name), sinceMs))
}

/** @returns {string | undefined} */
function whyToBuild() {
  if (!existsSync(STAMP)) return 'there is no build yet'
  const builtAtMs = Number(readFileSync(STAMP, 'utf8'))
  const isStale = ['package.json', 'src', 'scripts/build'].some((name) => hasChanged(path.join(ROOT, name), builtAtMs))
  return isStale ? 'the source has changed' : undefined
}

/** @param {string} why */
function build(why) {
  if (!existsSync(path.join(ROOT, 'node_modules'))) {
    process.stderr.write('quorate: the dependencies are not installed. Run npm ci first.\n')
    process.exit(1)
  }
  process.stderr.write(`building quorate, since ${why} …\n`)
  // The standard output belongs to the program, which may be asked for JSON.
  const { status } = spawnSync(process.execPath, ['--import', 'tsx', 'scripts/build/main.ts'], {
    cwd: ROOT,
    stdio: ['ignore', 2, 2],
  })
  if (status !== 0) process.exit(1)
}

const why = whyToBuild()
if (why !== undefined) build(why)
const program = path.join(ROOT, process.argv[2] ?? '')
process.argv.splice(1, 2, program)
await import(pathToFileURL(program).href)
