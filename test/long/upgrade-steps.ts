/** What the changelog has a program of the previous release do, as edits of that release's tests. Empty it after a release. */

export interface Edit {
  /** Below `test`. */
  readonly file: string
  /** It has to occur in the file. */
  readonly before: string
  readonly after: string
}

const edit = (file: string, before: string, after: string): Edit => ({ file, before, after })

/** By the step of the changelog. */
export const STEPS: Readonly<Record<string, readonly Edit[]>> = {
  'Give a fleet QUORATE_FIRST_START': [
    edit('real/docs-excerpts.ts', 'size: 3, secret', "size: 3, firstStart: 'always', secret"),
    edit('real/docs-excerpts.ts', "= 'shop:8080'", "= 'shop:8080'; process.env.QUORATE_FIRST_START = 'always'"),
    edit('real/docs-excerpts.ts', 'names.quorate =', "process.env.QUORATE_FIRST_START = 'always'; names.quorate ="),
    edit('../docs/operate/deployment.md', "'shop:7101', secret })", "'shop:7101', firstStart: 'always', secret })"),
    edit(
      'search/platform/pods.ts',
      '{ discover: `shop:${PORT}`, ',
      "{ discover: `shop:${PORT}`, firstStart: 'always', ",
    ),
    edit(
      'stories/fleet/deploys.test.ts',
      "'blog:7101', secret",
      "'blog:7101', firstStart: 'always', memory: true, secret",
    ),
    edit(
      'real/examples/deploy.test.ts',
      'QUORATE_SECRET: SECRET, NAMES',
      'QUORATE_SECRET: SECRET, QUORATE_FIRST_START: new Date().toISOString(), NAMES',
    ),
    edit('stories/levels/restarts.test.ts', "discover: 'shop:7101',", "discover: 'shop:7101', firstStart: 'always',"),
  ],
  'Take machines that run no process out of a list in discover': [
    edit(
      'stories/fleet/one-cluster.test.ts',
      "pause()\n    await rack.fleet('abc')",
      "pause()\n    await rack.fleet('abc', { discover: ['a', 'b', 'c'].map(urlOf) })",
    ),
  ],
  'Remove joinOnly, and set QUORATE_MIN_PROCESSES if the service runs only one or two processes': [
    edit('stories/fleet/deploys.test.ts', '{ joinOnly: true }', '{ firstStart: undefined, minProcesses: 1 }'),
    edit('stories/fleet/deploys.test.ts', "'only joins'", "'creates none'"),
  ],
  'To stay in memory, pass memory: true': [
    edit('real/docs-excerpts.ts', "'always', secret", "'always', memory: true, secret"),
    edit('real/docs-excerpts.ts', 'port: 7101 }, peers, secret', 'port: 7101 }, peers, memory: true, secret'),
    edit(
      'search/platform/pods.ts',
      'this.hasDisk(pod) && { dataDir: this.dataOf(pod) }',
      'this.hasDisk(pod) ? { dataDir: this.dataOf(pod) } : { memory: true }',
    ),
    edit(
      'stories/links/shared-server.test.ts',
      'server, secret, ...options',
      'server, secret, memory: true, ...options',
    ),
  ],
  "If you call update on a map with conflicts: 'lww', pass the level one": [
    edit('stories/calls/async-context.test.ts', "{ conflicts: 'lww' }", "{ conflicts: 'lww', level: 'one' }"),
    edit(
      'stories/calls/own-replica.test.ts',
      'value + 10)',
      "value + 10, 'conflicts' in kind ? { level: 'one' } : {})",
    ),
    edit(
      'stories/calls/everyday.test.ts',
      "update('k', () => 2)],",
      "update('k', () => 2, 'conflicts' in options ? { read: 'one', write: 'quorum' } : {})],",
    ),
    edit(
      'stories/maps/busy-keys.test.ts',
      "['lww', { conflicts: 'lww' }]",
      "['lww', { conflicts: 'lww', level: 'one' }]",
    ),
    edit(
      'stories/maps/busy-keys.test.ts',
      'withMap({ conflicts }, ',
      "withMap({ conflicts, ...(conflicts === 'lww' && { level: 'one' }) }, ",
    ),
    edit(
      'stories/maps/write-order.test.ts',
      "{ conflicts: 'lww' }, { mode: 'cp' }, {",
      "{ conflicts: 'lww', level: 'one' }, { mode: 'cp' }, {",
    ),
    edit(
      'stories/maps/updates.test.ts',
      "[{}, { conflicts: 'lww' }, { mode: 'cp' }]",
      "[{}, { conflicts: 'lww', level: 'one' }, { mode: 'cp' }]",
    ),
  ],
  "Name mode: 'cp' in every handle that calls setIfAbsent on a CP map": [
    edit(
      'stories/maps/absent-maps.test.ts',
      "await expect(seats.setIfAbsent('1a', 'bob')).rejects.toMatchObject({ code: 'QUORATE_INVALID_OPTION' })",
      '',
    ),
  ],
  'Remove any keyspace.delete(key) without a context that must not delete the key': [
    edit(
      'stories/maps/resolve.test.ts',
      "await keyspace.put('k', 'v')\n    await keyspace.delete('k')\n",
      "const { context } = await keyspace.get('k')\n    await keyspace.put('k', 'v')\n    await keyspace.delete('k', { context })\n",
    ),
    edit('stories/maps/sibling-budget.test.ts', "() => keyspace.delete('k'),", ''),
  ],
  'With the types of Node.js 26, write tracingChannel<CallTrace>': [
    edit('../docs/reference/metrics.md', 'tracingChannel<object, CallTrace>', 'tracingChannel<CallTrace>'),
  ],
  'No step, since no program sees it: the tests reach into the source, or rely on the wording of a log': [
    edit('stories/fleet/folders.test.ts', '{ claimed }', '{ claimedSlot as claimed }'),
    edit('stories/fleet/finding.test.ts', 'toEqual({ urls, expected', 'toMatchObject({ urls, expected'),
    edit('stories/maps/slow-replica.test.ts', "a counter.* mode: 'cp'/", 'a counter/'),
  ],
  'An update takes a round, also at a weak level, and no longer spares the next set its first flush': [
    edit('stories/maps/slow-replica.test.ts', 'expect(mostRuns).toBeGreaterThan(10)', ''),
    edit(
      'stories/maps/slow-replica.test.ts',
      "rack.machine('a').disk.flushMs = 300\n      const ms = await timeOf(onCarts(rack, 'a', (carts) => carts.set(",
      "await onCarts(rack, 'a', (carts) => carts.set('first', []))\n      await sleep(100)\n      rack.machine('a').disk.flushMs = 300\n      const ms = await timeOf(onCarts(rack, 'a', (carts) => carts.set(",
    ),
  ],
  'No step: the tests run with the Node.js and the libraries of this checkout': [
    edit('support/run-command.ts', 'new PassThrough()', "new PassThrough({ encoding: 'utf8' })"),
    edit('stories/backup/round-trips.test.ts', "import fc from 'fast-check'", "import * as fc from 'fast-check'"),
    edit('stories/backup/round-trips.test.ts', 'fc.asyncProperty', 'fc.property'),
    edit('stories/maps/promises.test.ts', "from 'keyv'", "from 'keyv-5'"),
  ],
}

/** By the entry of the changelog: the full names of the tests that assert what it has changed. They are skipped. */
export const SUPERSEDED: Readonly<Record<string, readonly RegExp[]>> = {
  'A cluster is created only within six hours of QUORATE_FIRST_START, which is a time and no longer a day': [
    /the day of firstStart/,
    /without firstStart: each process logs the line to add/,
    /a firstStart of 2027-01-31T12:00:00Z: is refused/,
  ],
  'A cluster is created only after every listed address has answered': [
    /a cluster that is created while listed addresses are silent/,
    /a larger cluster is made beside a fleet/,
    /while one process runs a cluster of its own unseen/,
  ],
  'Old data no longer wins in the first five minutes of a new cluster': [
    /the data returns after four minutes: the data wins/,
    /returns beside three empty processes: its data wins/,
  ],
  'An update waits for no silent replica': [
    /that it has accepted: fail in doubt if others have overtaken them/,
    /an update with a short timeout: fails without an effect/,
  ],
  'A map with lww refuses a strict update': [/lww\W+update: says no in doubt/, /'lww'.*through the handles bare, open/],
  'setIfAbsent and getAndDelete work in a default map': [/an AP map: refuses both, and changes nothing/],
  'A CP handle takes level: { read, write }': [/"mode":"cp","level":\{"read":"one"\}\}: is refused/],
  'A process becomes ready only when the levels of its handles can be served': [/one misspelt level: is a warning/],
}
