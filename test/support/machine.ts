/** What some tests need of the machine. Every skipped test goes through `needs`, so that `.ci/run` can say what was lacking. */
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import type { TestOptions } from 'vitest'

declare module 'vitest' {
  interface TaskMeta {
    needs?: string
  }
}

const PLACES = ['/usr/bin/chromium', '/usr/bin/chromium-browser', '/usr/bin/google-chrome', '/snap/bin/chromium']

/** The path of the browser, if one is installed. `CHROMIUM` names another one. */
export const chromiumPath: string | undefined = [process.env['CHROMIUM'] ?? '', ...PLACES].find((path) =>
  existsSync(path),
)

/** The words that run Docker Compose, if it is installed. */
export function composeCommand(): readonly string[] | undefined {
  return [['docker', 'compose'], ['docker-compose']].find(
    ([program = '', ...words]) => spawnSync(program, [...words, 'version']).status === 0,
  )
}

const HAS = {
  Chromium: () => chromiumPath !== undefined,
  promtool: () => spawnSync('promtool', ['--version']).status === 0,
  Redis: () => spawnSync('redis-server', ['--version']).status === 0,
  etcd: () => spawnSync('etcd', ['--version']).status === 0,
  'Docker Compose': () => composeCommand() !== undefined,
  'systemd-analyze': () => spawnSync('systemd-analyze', ['--version']).status === 0,
  Linux: () => process.platform === 'linux',
  'a POSIX system': () => process.platform !== 'win32',
  'the user root': () => process.getuid?.() === 0,
  'a POSIX user other than root': () => (process.getuid?.() ?? 0) !== 0,
}

/** The options of a test or a suite that is skipped where the machine lacks this. */
export function needs(what: keyof typeof HAS): TestOptions {
  return { skip: !HAS[what](), meta: { needs: what } }
}
