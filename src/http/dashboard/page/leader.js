/** The leader, the rest of its lease, and what happens to requests of earlier leaders. */
import { act } from './actions.js'
import { byId, el, show } from './dom.js'

/** @import { ClusterState, ReplicaView } from '../cluster-view.ts' */

/** The lease of the replicas: three heartbeats. */
const LEASE_MS = 3_000

/** @param {ClusterState} state */
export function showLeader({ replicas, play }) {
  if (play === undefined) return
  const leader = leaderOf(replicas, play.group)
  const here = replicas.flatMap(({ id, state, report }) => {
    const own = report?.groups.find(({ group, isHere }) => isHere && group === play.group)
    return own === undefined || state !== 'running'
      ? []
      : [{ id, generation: own.leader?.generation, leftMs: own.leaseLeftMs }]
  })
  const holder = here.toSorted((a, b) => (b.generation ?? 0) - (a.generation ?? 0))[0]
  const tokens = replicas.map(({ id, token }) => ({ id, token }))
  const { highest, visits } = play.resource
  show(byId('leader'), [leader, holder !== undefined, tokens, highest, visits], () => [
    el(
      'div',
      { class: 'generation' },
      el('strong', {}, leader === undefined ? '–' : String(leader.generation)),
      el(
        'span',
        {},
        leader === undefined
          ? 'No leader has been elected yet.'
          : holder === undefined
            ? `There is no leader. The last one was ${leader.id}.`
            : `${holder.id} is the leader of generation ${holder.generation}.`,
        el('span', { class: 'lease', role: 'img', 'aria-label': 'lease left' }, el('span', { class: 'lease-left' })),
      ),
    ),
    el(
      'p',
      { class: 'small' },
      'A resource that checks fencing tokens has seen token ',
      el('strong', {}, String(highest)),
      ', and refuses lower ones. Send a request with the token of an earlier leader:',
    ),
    el('div', { class: 'tokens' }, ...tokens.map((each) => tokenButton(each, highest))),
    el(
      'ol',
      { class: 'visits' },
      ...visits
        .slice(-4)
        .toReversed()
        .map(({ replica, token, accepted }) =>
          el(
            'li',
            { class: accepted ? 'good' : 'bad' },
            el('span', { class: `badge ${accepted ? 'good' : 'bad'}` }, accepted ? 'accepted' : 'fenced'),
            ` ${replica} with token ${token}`,
          ),
        ),
    ),
  ])
  const bar = document.querySelector('.lease-left')
  if (bar instanceof HTMLElement) bar.style.width = `${Math.min(100, (100 * (holder?.leftMs ?? 0)) / LEASE_MS)}%`
}

/**
 * @param {{ id: string, token?: number | undefined }} each
 * @param {number} highest
 */
function tokenButton({ id, token }, highest) {
  const isOld = token !== undefined && token < highest
  return el(
    'button',
    {
      type: 'button',
      'data-key': `token-${id}`,
      disabled: token === undefined,
      class: isOld ? 'bad' : '',
      onclick: () => act('visit', { replica: id }),
    },
    token === undefined ? `${id}: no token` : `${id}: token ${token}`,
  )
}

/**
 * The leader of the group with the highest known generation.
 * @param {readonly ReplicaView[]} replicas
 * @param {string} group
 */
export function leaderOf(replicas, group) {
  const leaders = replicas.flatMap(({ report }) => report?.groups.find((each) => each.group === group)?.leader ?? [])
  return leaders.toSorted((a, b) => b.generation - a.generation)[0]
}
