/** `npm start` and its relatives run the build of the clone, and make it again when that is needed. */
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))

/** A build that takes no time. Its program prints the sources from which it was made, and its arguments. */
const BUILD = `
  import fs from 'node:fs'
  const beganAtMs = Date.now()
  console.log('a remark of the build')
  const sources = fs.readdirSync('src/core').map((name) => fs.readFileSync('src/core/' + name, 'utf8'))
  if (sources.includes('broken')) process.exit(1)
  fs.mkdirSync('dist', { recursive: true })
  fs.writeFileSync('dist/main.js', 'console.log(' + JSON.stringify(sources.join()) + ', ...process.argv.slice(2))')
  fs.writeFileSync('dist/.built', String(beganAtMs))`

test('a missing or stale build is made first, a failed one runs nothing, and a fresh one is used in silence', () => {
  const clone = mkdtempSync(path.join(tmpdir(), 'quorate-launch-'))
  const write = (file: string, text: string): void => writeFileSync(path.join(clone, file), text)
  const launch = (): unknown[] => {
    const args = ['scripts/build/launch.js', 'dist/main.js', '--json']
    const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: clone, encoding: 'utf8' })
    return [status, stdout, stderr.split('\n')[0]]
  }
  const changed = 'building quorate, since the source has changed …'
  mkdirSync(path.join(clone, 'src', 'core'), { recursive: true })
  cpSync(path.join(ROOT, 'scripts/build/launch.js'), path.join(clone, 'scripts/build/launch.js'))
  write('package.json', '{ "type": "module" }')
  write('scripts/build/main.ts', BUILD)
  write('src/core/a.ts', 'first')
  write('src/core/b.ts', 'other')
  expect(launch()).toEqual([1, '', 'quorate: the dependencies are not installed. Run npm ci first.'])
  symlinkSync(path.join(ROOT, 'node_modules'), path.join(clone, 'node_modules'), 'junction')
  expect(launch()).toEqual([0, 'first,other --json\n', 'building quorate, since there is no build yet …'])
  expect(launch()).toEqual([0, 'first,other --json\n', ''])
  write('src/core/a.ts', 'second')
  expect(launch()).toEqual([0, 'second,other --json\n', changed])
  rmSync(path.join(clone, 'src/core/b.ts'))
  expect(launch()).toEqual([0, 'second --json\n', changed])
  write('src/core/a.ts', 'broken')
  expect(launch()).toEqual([1, '', changed])
})
