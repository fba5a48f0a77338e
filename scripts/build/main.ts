/**
 * Builds `dist`, as `npm run build`: each entry point of package.json as an ES module and as CommonJS, and their types.
 *
 *     dist/index.js, dist/index.cjs        an entry point, at the path of its source
 *     dist/index.d.ts, dist/index.d.cts    its types, which both pass on from dist/types
 *     dist/chunks                          what entry points share, so that a process has each module once
 *     dist/.built                          when a complete build began, for launch.js
 *
 * Several commands may build at once, while others run. So a build is written beside `dist`, and its files then replace those
 * there one by one. No file that it has is ever missing.
 */
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { fileURLToPath } from 'node:url'
import { writePackage } from './package.ts'

const STAMP = '.built'

const dist = fileURLToPath(new URL('../../dist', import.meta.url))
const beganAtMs = Date.now()
const built = mkdtempSync(path.join(dist, '../.dist-'))
process.on('exit', () => rmSync(built, { recursive: true, force: true }))
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
await writePackage(built)
moveInto(dist, built)
writeFileSync(path.join(built, STAMP), `${beganAtMs}\n`)
renameSync(path.join(built, STAMP), path.join(dist, STAMP))

/** Also removes what only an earlier build had. */
function moveInto(target: string, source: string): void {
  mkdirSync(target, { recursive: true })
  const names = readdirSync(source)
  for (const name of names) {
    const [from, to] = [path.join(source, name), path.join(target, name)]
    if (statSync(from).isDirectory()) moveInto(to, from)
    else renameSync(from, to)
  }
  for (const name of readdirSync(target))
    if (name !== STAMP && !names.includes(name)) rmSync(path.join(target, name), { recursive: true, force: true })
}
