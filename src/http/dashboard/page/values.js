/** The values of a replica inside its circle: AP on the left, CP on the right. */
import { colourOf, inkOn } from './colours.js'
import { svg } from './dom.js'

/** @import { ReplicaView } from '../cluster-view.ts' */

/** Measures text. */
const ruler = document.createElement('canvas').getContext('2d')

/** Siblings that are drawn; the others are counted. */
const BANDS_MAX = 3

/**
 * @param {Element} group
 * @param {ReplicaView['copies']} copies
 * @param {number} radius
 */
export function drawValues(group, copies, radius) {
  const ap = textsOf(copies?.ap)
  const cp = textsOf(copies?.cp)
  const model = JSON.stringify([ap, cp, radius])
  if (group.getAttribute('data-model') === model) return
  group.setAttribute('data-model', model)
  const edge = radius - 3
  group.replaceChildren(
    ...half('AP', ap, { side: -1, radius: edge }),
    ...half('CP', cp, { side: 1, radius: edge }),
    svg('path', { class: 'divider', d: `M0,${-edge}V${edge}` }),
  )
}

/**
 * A replica that has stopped before it was asked for this key may have a copy or not.
 *
 * @param {{ state: string, copies?: ReplicaView['copies'] }} replica
 */
export function hasUnknownCopies({ state, copies }) {
  return copies === undefined && state !== 'running'
}

/** @param {Parameters<typeof hasUnknownCopies>[0]} replica */
export function valuesText(replica) {
  if (hasUnknownCopies(replica)) return 'its copies are unknown'
  const { copies } = replica
  const of = (/** @type {string[]} */ texts) => texts.join(' and ') || 'nothing'
  return `AP holds ${of(textsOf(copies?.ap))}, CP holds ${of(textsOf(copies?.cp))}`
}

/** @param {{ values: readonly unknown[] } | undefined} copy */
export function textsOf(copy) {
  return (copy?.values ?? []).map((value) => (typeof value === 'string' ? value : JSON.stringify(value)))
}

/**
 * @param {string} name
 * @param {string[]} values
 * @param {{ side: -1 | 1, radius: number }} at
 */
function half(name, values, { side, radius }) {
  const shown = values.slice(0, values.length > BANDS_MAX ? BANDS_MAX - 1 : BANDS_MAX)
  const bands = values.length > BANDS_MAX ? [...shown, `+${values.length - shown.length}`] : shown
  const isLegible = radius > 36
  const caption = (/** @type {string} */ fill) => {
    const element = svg('text', { class: 'half-name', x: side * radius * 0.4, y: -radius * 0.5 }, name)
    if (fill !== '') element.style.fill = fill
    return element
  }
  if (bands.length === 0) return isLegible ? [caption('')] : []
  const step = (2 * radius) / bands.length
  const parts = bands.flatMap((value, index) => {
    const top = -radius + index * step
    const d = slice(radius, side, { top, bottom: top + step })
    const band = svg('path', { d }, svg('title', {}, value))
    band.style.fill = colourOf(value)
    if (!isLegible) return [band]
    // Near the middle, where the circle is wide, and below the name of the half.
    const middle = bands.length === 1 ? radius * 0.07 : (top + step / 2) * 0.62 + radius * (index === 0 ? 0.12 : 0)
    return [band, ...linesOf(value, { y: middle, side, radius, isAlone: bands.length === 1 })]
  })
  return isLegible ? [...parts, caption(inkOn(bands[0] ?? ''))] : parts
}

/**
 * A merged value takes a line for each of its parts. Each line is in the middle of what the circle is wide there.
 * @param {string} value
 * @param {{ y: number, side: -1 | 1, radius: number, isAlone: boolean }} at
 */
function linesOf(value, { y, side, radius, isAlone }) {
  const parts = isAlone ? value.split(' + ').map((part, index) => (index === 0 ? part : `+${part}`)) : [value]
  const lines = parts.length > 3 ? [...parts.slice(0, 2), '+…'] : parts
  return lines.map((line, index) => {
    const middle = y + (index - (lines.length - 1) / 2) * 15
    const outermost = Math.min(radius, Math.abs(middle) + CAPITAL / 2)
    const width = Math.sqrt(radius * radius - outermost * outermost) - 2 * PADDING
    const { text, size } = fitted(line, width, radius < 50 ? 11 : 13)
    const at = { x: side * (width / 2 + PADDING), y: middle + CAPITAL / 2 }
    const element = svg('text', { class: 'held', ...at }, text)
    element.style.fill = inkOn(value)
    element.style.fontSize = `${size}px`
    return element
  })
}

/** The height of a capital letter, and the distance of a text to the rim and to the other half, in pixels. */
const CAPITAL = 9
const PADDING = 2.5
const SMALLEST = 9.5

/**
 * Fits a text with the largest possible font, and truncates it if even the smallest is too wide.
 * @param {string} text
 * @param {number} width in pixels
 * @param {number} largest
 */
function fitted(text, width, largest) {
  if (ruler === null) return { text: text.slice(0, 5), size: SMALLEST }
  ruler.font = `600 ${largest}px ${getComputedStyle(document.body).fontFamily}`
  const widthOf = (/** @type {string} */ part) => ruler.measureText(part).width / largest
  const size = Math.max(SMALLEST, Math.min(largest, width / widthOf(text)))
  const letters = [...new Intl.Segmenter().segment(text)].map(({ segment }) => segment)
  let short = text
  for (let chars = letters.slice(0, 12); widthOf(short) * size > width + 0.5 && chars.length > 0;) {
    chars = chars.slice(0, -1)
    short = `${chars.join('')}…`
  }
  return { text: short, size }
}

/**
 * The part of a half disc between two heights, with a small distance to the next.
 * @param {number} radius
 * @param {-1 | 1} side
 * @param {{ top: number, bottom: number }} heights
 */
function slice(radius, side, { top, bottom }) {
  const gap = 1
  const [from, to] = [Math.max(-radius, top + gap), Math.min(radius, bottom - gap)]
  const chord = (/** @type {number} */ y) => side * Math.sqrt(Math.max(0, radius * radius - y * y))
  const sweep = side > 0 ? 1 : 0
  return `M0,${from}H${chord(from)}A${radius},${radius} 0 0 ${sweep} ${chord(to)},${to}H0Z`
}
