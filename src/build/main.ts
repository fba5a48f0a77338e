/**
 * Builds `dist`, as `npm run build`: each entry point of package.json as an ES module and as CommonJS, and their types.
 *
 *     dist/index.js, dist/index.cjs        an entry point, at the path of its source
 *     dist/index.d.ts, dist/index.d.cts    its types, which both pass on from dist/types
 *     dist/chunks                          what entry points share, so that a process has each module once
 *     dist/.built                          when a complete build began, for launch.js
 */
import { rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { fileURLToPath } from 'node:url'
import { writePackage } from './package.ts'

const dist = fileURLToPath(new URL('../../dist', import.meta.url))
const beganAtMs = Date.now()
rmSync(dist, { recursive: true, force: true })
await writePackage(dist)
writeFileSync(path.join(dist, '.built'), `${beganAtMs}\n`)
