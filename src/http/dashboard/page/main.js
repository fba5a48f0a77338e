/** Entry point of the page: shows the events of the cluster, and sends the user's actions to the server. */
import { act, onRefusal, pull } from './actions.js'
import { offerAdvice } from './advice.js'
import { Chart } from './chart.js'
import { SUGGESTED } from './colours.js'
import { listen } from './connection.js'
import { byId, el, paced, set, show } from './dom.js'
import { addEvent } from './events.js'
import { showHealth, showNumbers } from './health.js'
import { showLane } from './lane.js'
import { leaderOf, showLeader } from './leader.js'
import { listenForMenu } from './menu.js'
import { Picture } from './picture.js'
import { QuorumBoard } from './quorum.js'
import { showAnswer, showCopies } from './sides.js'
import { StoryBar } from './story.js'
import { showSummary } from './summary.js'
import { Traffic } from './traffic.js'

/**
 * @import { ClusterMessage, ClusterState } from '../cluster-view.ts'
 */

const NUMBERS = ['No', 'One', 'Two', 'Three', 'Four', 'Five', 'Six', 'Seven', 'Eight', 'Nine']

const STEADY_HINT =
  'Turn on steady writes to write to both keyspaces about twice a second, through the selected replica.'

/** @type {ClusterState | undefined} */
let state
/** The replica through which calls go. */
let via = ''
/** The time of the last click on steady writes. */
let steadyAtMs = -Infinity
/** Created with the first state, which says whether this is the explorer or the dashboard. @type {Chart | undefined} */
let chart
const picture = new Picture(byId('picture'), { onVia: (id) => choose(id) })
const traffic = new Traffic(picture)
const story = new StoryBar(showProblem)
const quorums = new QuorumBoard()
const key = /** @type {HTMLInputElement} */ (byId('key'))
const value = /** @type {HTMLInputElement} */ (byId('value'))
const level = /** @type {HTMLSelectElement} */ (byId('level'))
const steady = /** @type {HTMLInputElement} */ (byId('steady'))
const more = /** @type {HTMLDetailsElement} */ (byId('more'))
const showLatest = paced(showState)
offerAdvice()

/** @param {ClusterState} next */
function showState(next) {
  const { play, replicas } = next
  if (state === undefined || (state.play === undefined) !== (play === undefined)) begin(next)
  const hasNewKey = play !== undefined && play.key !== state?.play?.key
  state = next
  if (play === undefined) chart?.add(slowestOf(next))
  // The page may be older than the cluster: after a restart there may be other replicas.
  if (!replicas.some(({ id }) => id === via)) via = replicas[0]?.id ?? ''
  if (hasNewKey && document.activeElement !== key) key.value = play.key
  if (play !== undefined && showChosenStory()) return quorums.show(play)
  const leader = play && leaderOf(replicas, play.group)
  const leads = replicas.some(({ id, state: how, report }) => {
    const groups = report?.groups ?? []
    return id === leader?.id && how === 'running' && groups.some(({ group, isHere }) => isHere && group === play?.group)
  })
  const count = replicas.length
  byId('count').textContent = `${NUMBERS[count] ?? count} real process${count === 1 ? '' : 'es'}`
  picture.show(next, { via, leader: leads ? leader : undefined })
  showHealth(next)
  showNumbers(next)
  if (play === undefined) return
  story.show(play.story)
  traffic.show(play)
  showLane(byId('lane'), play)
  showSummary(next, () => void call('merge'))
  showVia()
  showCopies(next)
  showLeader(next)
  // Ignore states that were sent before the last click.
  if (performance.now() - steadyAtMs > 1_500) steady.checked = play.steadyVia !== undefined
}

/** Shows the story that the address names, and returns whether it is that of quorums. */
function showChosenStory() {
  const isQuorum = location.hash === '#quorum'
  document.body.classList.toggle('with-quorum', isQuorum)
  document.body.classList.remove('lost')
  set(byId('to-partition'), { 'aria-current': !isQuorum && 'page' })
  set(byId('to-quorum'), { 'aria-current': isQuorum && 'page' })
  const title = isQuorum ? 'When does a read see the last write?' : 'When the network breaks, who may still write?'
  show(byId('title'), title, () => [title])
  return isQuorum
}

/**
 * The first state says whether this is the explorer or the dashboard.
 * @param {ClusterState} state
 */
function begin({ play }) {
  const isPlay = play !== undefined
  document.body.classList.toggle('playing', isPlay)
  document.title = isPlay ? 'quorate explorer' : 'quorate dashboard'
  if (!isPlay) show(byId('title'), document.title, () => [document.title])
  if (!isPlay) more.open = true
  chart = new Chart(byId('chart'), isPlay ? STEADY_HINT : 'nothing yet')
}

/**
 * The slowest round trip of each replica to another one.
 * @param {ClusterState} next
 */
function slowestOf({ replicas }) {
  return Object.fromEntries(
    replicas.map(({ id, report, state: how }) => {
      const others = Object.values(report?.replicas ?? {})
      const ms = Math.max(0, ...others.map(({ latencyMs }) => latencyMs))
      return [`round trips of ${id}`, { ok: how === 'running', ms }]
    }),
  )
}

function showVia() {
  const ids = state?.replicas.map(({ id }) => id) ?? []
  show(byId('via'), [ids, via], () =>
    ids.map((id) => {
      const radio = {
        type: 'radio',
        name: 'via',
        value: id,
        checked: id === via,
        'data-key': `via-${id}`,
        onchange: () => choose(id),
      }
      return el('label', {}, el('input', radio), el('span', {}, id))
    }),
  )
}

/** @param {string} id */
function choose(id) {
  via = id
  if (state !== undefined) showState(state)
  if (steady.checked) act('steady', { via })
}

/**
 * A write replaces the values that it has read, as in applications, so siblings only come from concurrent writes.
 * @param {'replace' | 'read' | 'merge'} kind
 */
async function call(kind) {
  const asked = { kind, via, key: key.value, level: level.value, ...(kind === 'replace' && { value: value.value }) }
  showProblem('')
  if (kind !== 'read') story.stop()
  showAnswer('ap', asked, undefined)
  showAnswer('cp', asked, undefined)
  if (kind === 'replace') suggest()
  try {
    const { ap, cp } = await pull('call', asked)
    showAnswer('ap', asked, ap)
    showAnswer('cp', asked, cp)
  } catch (error) {
    const { message, code } = /** @type {Error & { code?: string }} */ (error)
    showProblem(message)
    const failed = { ok: false, status: 0, ms: 0, answer: { message, code, outcome: 'none' } }
    showAnswer('ap', asked, failed)
    showAnswer('cp', asked, failed)
  }
}

/** Suggests another value for the next write, unless the user has typed one. */
function suggest() {
  const at = SUGGESTED.indexOf(value.value)
  if (at >= 0) value.value = SUGGESTED[(at + 1) % SUGGESTED.length] ?? ''
}

/** Keys move to the new replica meanwhile, and calls continue. */
async function add() {
  const button = /** @type {HTMLButtonElement} */ (byId('add'))
  const words = button.textContent
  button.disabled = true
  button.textContent = 'Adding …'
  showProblem('')
  try {
    await pull('add', {})
  } catch (error) {
    showProblem(/** @type {Error} */ (error).message)
  }
  button.textContent = words
  button.disabled = false
}

function isolate() {
  if (state?.play === undefined) return
  const ids = state.replicas.map(({ id }) => id)
  const alone = leaderOf(state.replicas, state.play.group)?.id ?? ids[0] ?? ''
  act('partition', { sides: [[alone], ids.filter((id) => id !== alone)] })
}

/** @param {string} words */
function showProblem(words) {
  byId('problem').textContent = words === '' ? '' : `${words.charAt(0).toUpperCase()}${words.slice(1)}.`
}

/** @param {ClusterMessage} message */
function take(message) {
  if (message.kind === 'state') showLatest(message.state)
  else if (message.kind === 'event') addEvent(byId('events'), message.event)
  else if (message.kind === 'sample') chart?.add({ AP: message.sample.ap, CP: message.sample.cp })
}

function theme() {
  const known = localStorage.getItem('quorate-theme')
  if (known !== null) document.documentElement.dataset['theme'] = known
  byId('theme').addEventListener('click', () => {
    const now =
      document.documentElement.dataset['theme'] ??
      (matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light')
    const next = now === 'dark' ? 'light' : 'dark'
    document.documentElement.dataset['theme'] = next
    localStorage.setItem('quorate-theme', next)
  })
}

byId('call').addEventListener('submit', (event) => {
  event.preventDefault()
  if (key.reportValidity()) void call('replace')
})
byId('look').addEventListener('submit', (event) => {
  event.preventDefault()
  void call('read')
})
key.addEventListener('change', () => key.value !== '' && act('key', { key: key.value }))
steady.addEventListener('change', () => {
  steadyAtMs = performance.now()
  act('steady', { via: steady.checked ? via : null })
})
byId('heal').addEventListener('click', () => act('heal', { replicas: true }))
byId('add').addEventListener('click', () => void add())
byId('isolate').addEventListener('click', isolate)
more.addEventListener('toggle', () => document.body.classList.toggle('with-more', more.open))
byId('to-quorum').addEventListener('click', () => story.stop())
addEventListener('hashchange', ({ oldURL }) => {
  // That story cuts links, so leaving it ends it, also by the Back button.
  if (new URL(oldURL).hash === '#quorum') act('quorum', { step: 0 })
  if (state !== undefined) showState(state)
})
onRefusal(showProblem)
theme()
listenForMenu()
listen({
  onOpen: () => {
    // The server sends earlier events and samples again with each connection.
    byId('events').replaceChildren()
    chart?.clear()
  },
  onMessage: take,
  onLost: () => {
    document.body.classList.add('lost')
    const pill = byId('health')
    pill.className = 'pill bad'
    pill.textContent = 'The server does not respond. Reconnecting …'
  },
  isNeeded: () => steady.checked,
})
