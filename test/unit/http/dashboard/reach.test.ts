/** What the page says of a replica that runs and refuses something. */
import { expect, test } from 'vitest'
import type { ReplicaView } from '../../../../src/http/dashboard/cluster-view.ts'
import type { Report } from '../../../../src/http/routes/report.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

type Seen = Pick<ReplicaView, 'id' | 'state' | 'report'>
/** The page is plain JavaScript, for browsers. */
const reach = new URL('../../../../src/http/dashboard/page/reach.js', import.meta.url).href
const { troubleOf } = (await import(reach)) as {
  readonly troubleOf: (replica: Seen) => { readonly note: string; readonly sentence: string } | undefined
}

function replica(refuses: readonly string[], standing = 'serving'): Seen {
  const report = { standing, replicas: { b: { refuses } } } as unknown as Report
  return { id: 'b', state: 'running', report }
}

test.each([
  ['a full disk', replica(['writes', 'cp-votes', 'leader-votes']), 'disk nearly full'],
  ['a lost disk', replica(['reads', 'cp-votes', 'leader-votes'], 'catching-up'), 'recovering'],
  ['promises that may be forgotten', replica(['cp-votes', 'leader-votes']), 'no votes yet'],
  ['votes for leaders that may be forgotten', replica(['leader-votes']), 'no leader votes yet'],
  ['nothing', replica([]), undefined],
  ['a replica that is down', { ...replica(['writes']), state: 'killed' }, undefined],
  ['no report yet', { ...replica([]), report: undefined }, undefined],
] as const)('%s: %s', (_, seen, note) => {
  const trouble = troubleOf(seen)
  expect(trouble?.note).toBe(note)
  if (note !== undefined) expect(trouble?.sentence).toMatch(/^b .*\.$/)
})
