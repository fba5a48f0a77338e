/**
 * `npm run docs:recording`: plays the story of the page on real processes, and writes it to docs/story.webp.
 *
 * Needs Chromium, and `img2webp` from WebP's own tools (`apt-get install chromium webp`). The browser hands over a picture
 * whenever the page changes. Waiting is shortened, and a long recording is
 * played faster, since a busy machine would make it slow.
 */
import { execFileSync, spawn } from 'node:child_process'
import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { openBrowser } from '../../test/real/explorer/browser.ts'

const OUTPUT = fileURLToPath(new URL('../../docs/story.webp', import.meta.url))
const MAIN = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url))
const PORT = 7300
const SIZE = { width: 1000, height: 880 }
/** Pictures that follow each other faster are left out. */
const FRAME_MS = 120
const WAIT_MS_MAX = 350
/** A longer recording is played faster. */
const PLAY_MS_MAX = 24_000
const LAST_MS = 4_000
const BYTES_MAX = 1_000_000

interface Frame {
  readonly file: string
  readonly atMs: number
}

const folder = mkdtempSync(path.join(tmpdir(), 'quorate-recording-'))
const data = path.join(folder, 'data')
const args = [MAIN, 'start', '--json', '--port', String(PORT), '--data', data]
const cluster = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
try {
  await started()
  const frames = await record()
  encode(frames)
  const { size } = statSync(OUTPUT)
  process.stdout.write(`${OUTPUT}: ${frames.length} pictures, ${Math.round(size / 1_000)} kB\n`)
  if (size > BYTES_MAX) process.exitCode = 1
} finally {
  cluster.kill('SIGTERM')
  await new Promise((resolve) => cluster.once('close', resolve))
  rmSync(folder, { recursive: true, force: true })
}

async function started(): Promise<void> {
  for await (const line of createInterface({ input: cluster.stdout })) {
    if (line.includes('"event":"started"')) return
  }
  throw new Error('the cluster ended before it served')
}

async function record(): Promise<readonly Frame[]> {
  const browser = await openBrowser()
  const { page } = await browser.open(`http://127.0.0.1:${PORT}/`, SIZE)
  const frames: Frame[] = []
  const devtools = await page.context().newCDPSession(page)
  devtools.on('Page.screencastFrame', ({ data: picture, sessionId }) => {
    const atMs = performance.now()
    // The last pictures may come when the browser closes.
    devtools.send('Page.screencastFrameAck', { sessionId }).catch(() => {})
    if (atMs - (frames.at(-1)?.atMs ?? -Infinity) < FRAME_MS) return
    const file = path.join(folder, `${String(frames.length).padStart(5, '0')}.png`)
    writeFileSync(file, picture, 'base64')
    frames.push({ file, atMs })
  })
  await devtools.send('Page.startScreencast', { format: 'png', everyNthFrame: 1 })
  await page.getByRole('button', { name: 'Play the story' }).click()
  await page.getByRole('button', { name: 'Play again' }).waitFor({ timeout: 300_000 })
  await page.waitForTimeout(1_500)
  await devtools.send('Page.stopScreencast')
  await browser.close()
  return frames
}

function encode(frames: readonly Frame[]): void {
  const shown = frames.map(({ atMs }, index) => Math.min(WAIT_MS_MAX, (frames[index + 1]?.atMs ?? atMs) - atMs))
  const share = Math.min(1, PLAY_MS_MAX / shown.reduce((sum, ms) => sum + ms, 0))
  const timed = frames.flatMap(({ file }, index) => {
    const ms = index === frames.length - 1 ? LAST_MS : (shown[index] ?? 0) * share
    return ['-d', String(Math.max(1, Math.round(ms))), file]
  })
  execFileSync('img2webp', ['-loop', '0', '-kmax', '30', '-lossy', '-q', '55', '-m', '4', ...timed, '-o', OUTPUT])
}
