/** The list of events, newest first. */
import { el } from './dom.js'

/** @import { ClusterEvent } from '../cluster-view.ts' */

const EVENTS_MAX = 120

/** Events that are too frequent to show here: `/events` and the tables have them. */
const QUIET = new Set(['vote', 'keyspace', 'called', 'repair', 'failed', 'siblings'])

/**
 * @param {Element} list
 * @param {ClusterEvent} event
 */
export function addEvent(list, event) {
  const description = wordsOf(event)
  if (description === undefined) return
  const [tone, words] = description
  const time = new Date(event.at).toLocaleTimeString([], { hour12: false })
  const line = el(
    'li',
    { class: tone, 'data-at': event.at },
    el('time', { datetime: event.at }, time),
    el('span', { class: 'who' }, event.replica ?? ''),
    el('span', {}, words),
  )
  // Each replica reports its own events in order, but one may report later than another.
  const before = [...list.children].find((other) => (other.getAttribute('data-at') ?? '') <= event.at)
  list.insertBefore(line, before ?? null)
  while (list.children.length > EVENTS_MAX) list.lastElementChild?.remove()
}

/**
 * The tone and text of an event; `undefined` if it is not shown.
 * @param {ClusterEvent} event
 * @returns {[string, string] | undefined}
 */
function wordsOf(event) {
  if (QUIET.has(event.kind)) return undefined
  const e = /** @type {Record<string, any>} */ (event)
  switch (event.kind) {
    case 'reachability':
      return [e['state'] === 'reachable' ? 'good' : 'warn', `sees ${e['about']} ${e['state']}`]
    case 'quorum':
      return e['state'] === 'lost'
        ? ['bad', `lost contact with a majority: reaches ${e['reached']} of ${e['members']}`]
        : ['good', `reaches a majority again: ${e['reached']} of ${e['members']}`]
    case 'partition':
      return e['links'].length === 0 ? ['good', 'no longer suspects a partition'] : ['bad', brokenWords(e['links'])]
    case 'leader':
      return e['leader'] === undefined
        ? ['warn', 'knows no leader']
        : ['good', `follows ${e['leader'].id}, generation ${e['leader'].generation}`]
    case 'lease':
      return ['warn', `cannot renew its lease, which ends in ${Math.round(e['leftMs'])} ms`]
    case 'exchange':
      return [
        e['outcome'] === 'done' ? 'good' : 'warn',
        `anti-entropy with ${e['about']}: ${e['outcome']}, ${e['received']} records received`,
      ]
    case 'member':
      return ['good', `sees member ${e['about']}: ${e['stage']}`]
    case 'handoff':
      return ['good', `hinted handoff to ${e['owner']}: ${e['state']}, ${e['count']} records`]
    case 'standing':
      return [e['standing'] === 'serving' ? 'good' : 'warn', `${e['standing']}: ${e['why']}`]
    case 'storage':
      return e['state'] === 'full'
        ? ['bad', 'refuses writes: its disk is nearly full']
        : ['good', 'accepts writes again']
    case 'visited':
      return ['good', `uses the resource with token ${e['token']}`]
    case 'fenced':
      return ['bad', `was refused by the resource: token ${e['token']} is lower than ${e['highest']}`]
    default:
      return handWords(event.kind, e)
  }
}

/**
 * Actions of the user, and events of processes.
 * @param {string} kind
 * @param {Record<string, any>} e
 * @returns {[string, string]}
 */
function handWords(kind, e) {
  switch (kind) {
    case 'link':
      return [
        e['state'] === 'open' ? 'good' : 'bad',
        `link ${e['from']} ${e['both'] ? '–' : '→'} ${e['to']}: ${e['state']}`,
      ]
    case 'partitioned':
      return ['bad', `cut into ${e['sides'].map((/** @type {string[]} */ side) => side.join(' ')).join(' | ')}`]
    case 'healed':
      return ['good', e['replicas'] ? 'all links healed, all replicas started' : 'all links healed']
    case 'story':
      return ['', `step ${e['step']} of the story`]
    case 'pause':
      return ['bad', 'frozen']
    case 'kill':
      return ['bad', 'killed']
    case 'revive':
      return ['good', 'resumed']
    case 'removed':
      return ['good', 'was removed: the others have taken its keys over']
    case 'replaced':
      return ['good', 'has another process, which copies its keys once it reaches the others']
    case 'adding':
      return ['good', 'joins the cluster, and copies its share of the keys']
    case 'process-ready':
      return ['good', `process ${e['pid']} is ready after ${e['ms']} ms`]
    case 'process-died':
      return ['bad', `process exited (${e['why']}); restart in ${e['restartMs']} ms`]
    case 'process-ended':
      return ['warn', `process exited (${e['why']})`]
    default:
      return ['', kind]
  }
}

/** @param {{ replica: string, broken: string }[]} links */
function brokenWords(links) {
  const words = links.map(({ replica, broken }) => `to ${replica}${broken === 'there' ? ' (one way)' : ''}`)
  return `suspects a partition: ${words.join(', ')}`
}
