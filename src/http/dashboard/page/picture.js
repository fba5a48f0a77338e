/** The picture of the cluster: replicas with their values, the links between them, and the sides of a cut. */
import { act } from './actions.js'
import { msText, set, svg } from './dom.js'
import { openMenu } from './menu.js'
import { borderOf, placesOf, shiftInside } from './places.js'
import {
  isRunning,
  lastWriteOf,
  looksOf,
  reachOf,
  STATE_WORDS,
  troubleOf,
  wayOf,
  wordsOfSide,
  wordsOfWays,
} from './reach.js'
import { drawValues, valuesText } from './values.js'

/**
 * @import { ClusterState } from '../cluster-view.ts'
 * @import { Places, Point } from './places.js'
 * @import { ReplicaLook, WayLook } from './reach.js'
 * @typedef {{ onVia: (id: string) => void }} Hands
 * @typedef {{ via: string | undefined, leader: { id: string, generation: number } | undefined }} Now
 */

const MOVE_MS = 600
const calm = matchMedia('(prefers-reduced-motion: reduce)')

export class Picture {
  /** @type {HTMLElement} */
  #parent
  /** @type {Hands} */
  #hands
  #drawn = ''
  #placed = ''
  /** @type {{ state: ClusterState, now: Now } | undefined} */
  #last
  /** @type {Places | undefined} */
  #places
  /** The drawn positions, which differ from the targets during a move. @type {Map<string, Point>} */
  #points = new Map()
  /** @type {Map<string, Element>} */
  #nodes = new Map()
  /** @type {Map<string, Element>} */
  #links = new Map()
  #areas = svg('g', {})
  /** Before the links, which may cross them. */
  #labels = svg('g', {})
  #messages = svg('g', { class: 'messages', 'aria-hidden': 'true' })
  #picture = svg('svg', { role: 'group', 'aria-label': 'replicas and links' })
  #moves = 0

  /**
   * @param {HTMLElement} parent
   * @param {Hands} hands
   */
  constructor(parent, hands) {
    this.#parent = parent
    this.#hands = hands
    new ResizeObserver(() => this.#last && this.show(this.#last.state, this.#last.now)).observe(parent)
  }

  /**
   * @param {ClusterState} state
   * @param {Now} now
   */
  show(state, now) {
    this.#last = { state, now }
    const width = Math.round(this.#parent.clientWidth)
    if (width === 0) return
    const replicas = looksOf(state.replicas)
    const ids = replicas.map(({ id }) => id)
    const sides = state.play?.sides ?? [ids]
    const isPlay = state.play !== undefined
    const drawn = JSON.stringify([ids, isPlay])
    const placed = JSON.stringify([drawn, sides, width])
    const isNew = drawn !== this.#drawn
    if (isNew) this.#draw(ids, isPlay)
    this.#drawn = drawn
    if (placed !== this.#placed) this.#place(placesOf(ids, sides, width), isNew)
    this.#placed = placed
    this.#showAreas(state, replicas)
    for (const [a, b] of pairsOf(ids)) this.#showLink(a, b, { play: state.play, replicas })
    for (const replica of replicas) this.#showNode(replica, state, now)
  }

  /**
   * A message on its way. One that is held stops at the cut.
   * @param {string} from
   * @param {string} to
   * @param {{ colour?: string, isHeld?: boolean, delayMs?: number }} how without a colour: traffic of the replicas themselves
   */
  fly(from, to, { colour, isHeld = false, delayMs = 0 }) {
    const [start, end] = [this.#points.get(from), this.#points.get(to)]
    if (start === undefined || end === undefined || calm.matches || document.hidden) return
    const radius = this.#places?.radius ?? 0
    const length = Math.hypot(end.x - start.x, end.y - start.y)
    const at = (/** @type {number} */ share) => {
      const along = radius + share * Math.max(0, length - 2 * radius)
      const x = start.x + ((end.x - start.x) * along) / length
      const y = start.y + ((end.y - start.y) * along) / length
      return `translate(${x}px, ${y}px)`
    }
    const message = svg('circle', { class: colour === undefined ? 'message' : 'message value', r: colour ? 8 : 3 })
    if (colour !== undefined) message.style.fill = colour
    this.#messages.append(message)
    const frames = [
      { transform: at(0), opacity: 0 },
      { transform: at(0.1), opacity: 1, offset: 0.1 },
      { transform: at(isHeld ? 0.42 : 0.95), opacity: 1, offset: 0.9 },
      { transform: at(isHeld ? 0.42 : 1), opacity: 0 },
    ]
    const flight = message.animate(frames, { duration: colour ? 900 : 700, delay: delayMs, fill: 'both' })
    flight.addEventListener('finish', () => message.remove())
  }

  /**
   * A ring that spreads from a replica which refused.
   * @param {string} id
   */
  refuse(id) {
    const point = this.#points.get(id)
    const radius = this.#places?.radius ?? 0
    if (point === undefined || calm.matches || document.hidden) return
    const ring = svg('circle', { class: 'refusal', cx: point.x, cy: point.y, r: radius })
    this.#messages.append(ring)
    const grow = [
      { r: `${radius}px`, opacity: 1 },
      { r: `${radius + 26}px`, opacity: 0 },
    ]
    ring.animate(grow, { duration: 800, iterations: 2 }).addEventListener('finish', () => ring.remove())
  }

  /**
   * @param {string[]} ids
   * @param {boolean} isPlay
   */
  #draw(ids, isPlay) {
    this.#nodes = new Map(ids.map((id) => [id, nodeOf(id)]))
    this.#links = new Map(pairsOf(ids).map(([a, b]) => [`${a} ${b}`, linkOf()]))
    this.#points.clear()
    this.#picture.replaceChildren(
      this.#areas,
      ...this.#links.values(),
      this.#labels,
      this.#messages,
      ...this.#nodes.values(),
    )
    this.#parent.replaceChildren(this.#picture)
    if (!isPlay) return
    for (const [id, node] of this.#nodes) pressable(node, () => this.#nodeMenu(node, id, ids))
    for (const [a, b] of pairsOf(ids)) {
      const link = this.#links.get(`${a} ${b}`)
      if (link !== undefined) pressable(link, () => this.#linkMenu(link, a, b))
    }
  }

  /**
   * Replicas glide to their places, so that the eye can follow them.
   * @param {Places} places
   * @param {boolean} isNew
   */
  #place(places, isNew) {
    const isResized = places.width !== this.#places?.width
    this.#places = places
    const { width, height, radius, points } = places
    set(this.#picture, { viewBox: `0 0 ${width} ${height}`, width, height })
    const isPlay = this.#last?.state.play !== undefined
    for (const node of this.#nodes.values()) sizeNode(node, radius, isPlay)
    const from = new Map(this.#points)
    const move = ++this.#moves
    const startedAtMs = performance.now()
    const step = () => {
      if (move !== this.#moves) return
      const isJump = isNew || isResized || calm.matches || document.hidden
      const share = isJump ? 1 : Math.min(1, (performance.now() - startedAtMs) / MOVE_MS)
      const eased = share * share * (3 - 2 * share)
      for (const [id, to] of points) {
        const { x, y } = from.get(id) ?? to
        this.#points.set(id, { x: x + (to.x - x) * eased, y: y + (to.y - y) * eased })
      }
      this.#follow(radius)
      if (share < 1) requestAnimationFrame(step)
    }
    step()
  }

  /** @param {number} radius */
  #follow(radius) {
    for (const [id, node] of this.#nodes) {
      const { x, y } = this.#points.get(id) ?? { x: 0, y: 0 }
      set(node, { transform: `translate(${x.toFixed(1)} ${y.toFixed(1)})` })
    }
    for (const [ids, link] of this.#links) {
      const [a = '', b = ''] = ids.split(' ')
      const [from, to] = [this.#points.get(a), this.#points.get(b)]
      if (from !== undefined && to !== undefined) layLink(link, { from, to, radius })
    }
  }

  /**
   * @param {ClusterState} state
   * @param {readonly ReplicaLook[]} replicas
   */
  #showAreas(state, replicas) {
    const places = this.#places
    if (places === undefined) return
    const { areas, width, height, isTall } = places
    const words = areas.map(({ ids }) => wordsOfSide(ids, state, replicas))
    const model = JSON.stringify([areas, words])
    if (this.#areas.getAttribute('data-model') === model) return
    set(this.#areas, { 'data-model': model })
    // Each area covers the one behind it up to its border.
    const grounds = areas.map((area, index) => {
      const border = borderOf(area, isTall).slice(1)
      const end = isTall ? `L${width},0Z` : `L0,${height}Z`
      const isLast = index === areas.length - 1
      const d = isLast ? `M0,0H${width}V${height}H0Z` : `M0,0L${border}${end}`
      return svg('path', { class: `area ${words[index]?.tone ?? ''}`, d })
    })
    const borders = areas.slice(0, -1).map((area) => svg('path', { class: 'border', d: borderOf(area, isTall) }))
    const labels = areas.map(({ x, y, width: wide }, index) => {
      const { title, more } = words[index] ?? { title: '', more: '' }
      const isRight = !isTall && index > 0 && index === areas.length - 1
      const at = {
        x: isRight ? x + wide - 22 : x + (index > 0 && !isTall ? 34 : 22),
        'text-anchor': isRight ? 'end' : 'start',
      }
      return svg(
        'g',
        { class: `side-label ${words[index]?.tone ?? ''}` },
        svg('text', { class: 'side-title', ...at, y: y + 32 }, title),
        wide > 200 && svg('text', { class: 'side-more', ...at, y: y + 52 }, more),
      )
    })
    this.#areas.replaceChildren(...grounds.toReversed(), ...borders)
    this.#labels.replaceChildren(...labels)
  }

  /**
   * @param {string} a
   * @param {string} b
   * @param {{ play: ClusterState['play'], replicas: readonly ReplicaLook[] }} state
   */
  #showLink(a, b, { play, replicas }) {
    const link = this.#links.get(`${a} ${b}`)
    if (link === undefined) return
    const there = wayOf(play?.links, replicas, a, b)
    const back = wayOf(play?.links, replicas, b, a)
    const isAcross = play?.sides.some((side) => side.includes(a) !== side.includes(b)) === true
    const isUneven = there.look !== back.look
    const [first, second] = [...link.querySelectorAll('.way')]
    if (first !== undefined) set(first, { class: `way ${there.look}` })
    if (second !== undefined) set(second, { class: `way ${back.look}` })
    // The border of a side says it for all links that cross it.
    const note = isAcross ? '' : noteOf(there, back)
    const label = link.querySelector('text')
    if (label !== null && label.textContent !== note) label.textContent = note
    const wasUneven = link.classList.contains('uneven')
    set(link, {
      class: `link${isUneven ? ' uneven' : ''}${isAcross ? ' across' : ''}`,
      'aria-label': `Link between ${a} and ${b}: ${wordsOfWays(a, b, there, back)}`,
    })
    if (wasUneven !== isUneven) this.#follow(this.#places?.radius ?? 0)
  }

  /**
   * @param {ReplicaLook} replica
   * @param {ClusterState} state
   * @param {Now} now
   */
  #showNode(replica, { play, replicas }, { via, leader }) {
    const { id, state, copies } = replica
    const node = this.#nodes.get(id)
    if (node === undefined) return
    const leads = leader?.id === id
    const standing = troubleOf(replica)?.note ?? STATE_WORDS[state]
    const { reached, isEnough } = reachOf(id, play, replicas)
    // Where a whole side has no majority, its title says so.
    const side = play?.sides.find((each) => each.includes(id)) ?? []
    const isPoor = isRunning(replica) && !isEnough && 2 * side.length > replicas.length
    const note = standing || (isPoor ? `reaches ${reached} of ${replicas.length}` : '')
    const held = play === undefined ? '' : `, ${valuesText(replica)}`
    set(node, {
      class: `node ${state}${leads ? ' leads' : ''}${via === id && play !== undefined ? ' via' : ''}`,
      'aria-label': `Replica ${id}: ${note || 'running'}${held}${leads ? `, leader of generation ${leader.generation}` : ''}`,
    })
    const refused = isEnough ? undefined : lastWriteOf(id, play)
    const problem = note || (refused?.cp?.ok === false ? `CP refused ${nameOf(refused.value)}` : '')
    text(node, '.node-state', problem || (leads ? `leader · ${leader.generation}` : ''))
    /** @type {SVGTextElement | null} */
    const label = node.querySelector('.node-state')
    if (label !== null) {
      const shift = shiftInside(this.#places?.points.get(id)?.x ?? 0, {
        text: label.getComputedTextLength(),
        picture: this.#places?.width ?? Infinity,
      })
      set(label, { class: `node-state ${problem === '' ? 'quiet' : 'bad'}`, x: shift.toFixed(1) })
    }
    const values = node.querySelector('.values')
    if (values !== null && play !== undefined) drawValues(values, copies, this.#places?.radius ?? 0)
  }

  /**
   * @param {Element} link
   * @param {string} a
   * @param {string} b
   */
  #linkMenu(link, a, b) {
    const change = (/** @type {object} */ how) => () => act('link', { from: a, to: b, both: true, ...how })
    openMenu(link, `Link ${a} – ${b}`, [
      { label: 'Cut both ways', tone: 'bad', act: change({ state: 'cut' }) },
      { label: `Cut ${a} → ${b} only`, tone: 'bad', act: change({ state: 'cut', both: false }) },
      { label: `Cut ${b} → ${a} only`, tone: 'bad', act: change({ from: b, to: a, state: 'cut', both: false }) },
      { label: 'Slow down: 400 ms each way', act: change({ state: 'slow', delayMs: 400 }) },
      { label: 'Heal', act: change({ state: 'open' }) },
    ])
  }

  /**
   * @param {Element} node
   * @param {string} id
   * @param {readonly string[]} ids
   */
  #nodeMenu(node, id, ids) {
    const others = ids.filter((other) => other !== id)
    openMenu(node, `Replica ${id}`, [
      { label: `Cut ${id} off`, tone: 'bad', act: () => act('partition', { sides: [[id], others] }) },
      { label: `Write through ${id}`, act: () => this.#hands.onVia(id) },
      { label: 'Freeze (SIGSTOP)', tone: 'bad', act: () => act('replica', { id, action: 'pause' }) },
      { label: 'Kill (SIGKILL)', tone: 'bad', act: () => act('replica', { id, action: 'kill' }) },
      { label: 'Start or resume', act: () => act('replica', { id, action: 'revive' }) },
      { label: 'Lose its machine, and replace it', tone: 'bad', act: () => act('replace', { id }) },
      ...(others.length > 0 ? [{ label: 'Remove from the cluster', act: () => act('remove', { id }) }] : []),
    ])
  }
}

/** @param {string | undefined} value */
function nameOf(value = '') {
  return value.length > 12 ? 'the write' : `“${value}”`
}

/**
 * @param {readonly string[]} ids
 * @returns {[string, string][]}
 */
function pairsOf(ids) {
  return ids.flatMap((a, index) => ids.slice(index + 1).map((b) => /** @type {[string, string]} */ ([a, b])))
}

/** A line for each way, which lie on each other unless they differ, and a broad one to be hit. */
function linkOf() {
  return svg(
    'g',
    {},
    svg('path', { class: 'hit' }),
    svg('path', { class: 'way' }),
    svg('path', { class: 'way' }),
    svg('text', { class: 'label' }),
  )
}

/**
 * @param {Element} link
 * @param {{ from: Point, to: Point, radius: number }} ends
 */
function layLink(link, { from, to, radius }) {
  const length = Math.hypot(to.x - from.x, to.y - from.y) || 1
  const [ux, uy] = [(to.x - from.x) / length, (to.y - from.y) / length]
  const gap = radius + 7
  const start = { x: from.x + ux * gap, y: from.y + uy * gap }
  const end = { x: to.x - ux * gap, y: to.y - uy * gap }
  const [hit, there, back] = [...link.querySelectorAll('path')]
  if (hit === undefined || there === undefined || back === undefined) return
  const isUneven = link.classList.contains('uneven')
  const aside = isUneven ? 5 : 0
  set(hit, { d: `M${start.x},${start.y}L${end.x},${end.y}` })
  set(there, { d: arrow(start, end, { x: -uy * aside, y: ux * aside }) })
  set(back, { d: arrow(end, start, { x: uy * aside, y: -ux * aside }) })
  // Not in the middle, where the links of four replicas cross.
  set(link.querySelector('text') ?? link, {
    x: start.x + (end.x - start.x) * 0.42,
    y: start.y + (end.y - start.y) * 0.42 + 5,
  })
}

/**
 * A line with half a head, beside the one that comes back. Without a distance between them it has none.
 * @param {Point} from
 * @param {Point} to
 * @param {Point} side
 */
function arrow(from, to, side) {
  const tip = { x: to.x + side.x, y: to.y + side.y }
  const line = `M${from.x + side.x},${from.y + side.y}L${tip.x},${tip.y}`
  if (side.x === 0 && side.y === 0) return line
  const length = Math.hypot(to.x - from.x, to.y - from.y) || 1
  const barb = {
    x: tip.x - ((to.x - from.x) / length) * 11 + side.x * 1.4,
    y: tip.y - ((to.y - from.y) / length) * 11 + side.y * 1.4,
  }
  return `${line}L${barb.x},${barb.y}`
}

/** @param {string} id */
function nodeOf(id) {
  const short = id.length > 14 ? `${id.slice(0, 13)}…` : id
  return svg(
    'g',
    {},
    svg('circle', { class: 'halo' }),
    svg('circle', { class: 'body' }),
    svg('g', { class: 'values' }),
    svg(
      'rect',
      { class: 'badge-back', width: Math.max(28, 16 + 9 * short.length), height: 26, rx: 13 },
      svg('title', {}, id),
    ),
    svg('text', { class: 'node-id' }, short),
    svg('text', { class: 'node-state' }),
  )
}

/**
 * @param {Element} node
 * @param {number} radius
 * @param {boolean} isPlay whether there are values inside, so that the name has to stand above them
 */
function sizeNode(node, radius, isPlay) {
  const of = (/** @type {string} */ selector) => node.querySelector(selector) ?? node
  set(of('.halo'), { r: radius + 7 })
  set(of('.body'), { r: radius })
  const badge = of('.badge-back')
  set(badge, { x: -Number(badge.getAttribute('width')) / 2, y: isPlay ? -radius - 15 : -13 })
  set(of('.node-id'), { y: isPlay ? -radius + 4 : 6 })
  set(of('.node-state'), { y: radius + 20 })
}

/**
 * @param {WayLook} there
 * @param {WayLook} back
 */
function noteOf(there, back) {
  if (there.look === 'cut' || back.look === 'cut') return there.look === back.look ? 'cut' : 'cut one way'
  const delayMs = Math.max(there.delayMs, back.delayMs)
  return delayMs > 0 ? `+${msText(delayMs)}` : ''
}

/**
 * @param {Element} element
 * @param {() => void} press
 */
function pressable(element, press) {
  set(element, { tabindex: 0, role: 'button', 'aria-haspopup': 'menu' })
  element.addEventListener('click', press)
  element.addEventListener('keydown', (event) => {
    const { key } = /** @type {KeyboardEvent} */ (event)
    if (key !== 'Enter' && key !== ' ') return
    event.preventDefault()
    press()
  })
}

/**
 * @param {Element} parent
 * @param {string} selector
 * @param {string} words
 */
function text(parent, selector, words) {
  const element = parent.querySelector(selector)
  if (element !== null && element.textContent !== words) element.textContent = words
}
