/** Creates elements, and replaces them without losing the keyboard focus. */
import { colourOf } from './colours.js'

const SVG = 'http://www.w3.org/2000/svg'

/**
 * @typedef {Record<string, string | number | boolean | undefined | ((event: Event) => void)>} Attributes
 * @typedef {Node | string | number | undefined | false} Child
 */

/**
 * An HTML element. Attributes that begin with `on` are listeners; those that are `undefined` or false are left out.
 * @param {string} tag
 * @param {Attributes} [attributes]
 * @param {...Child} children
 * @returns {HTMLElement}
 */
export function el(tag, attributes = {}, ...children) {
  const element = document.createElement(tag)
  dress(element, attributes, children)
  return element
}

/**
 * @param {string} tag
 * @param {Attributes} [attributes]
 * @param {...Child} children
 * @returns {SVGElement}
 */
export function svg(tag, attributes = {}, ...children) {
  const element = document.createElementNS(SVG, tag)
  dress(element, attributes, children)
  return element
}

/**
 * @param {Element} element
 * @param {Attributes} attributes
 * @param {Child[]} children
 */
function dress(element, attributes, children) {
  set(element, attributes)
  for (const child of children) {
    if (child === undefined || child === false) continue
    element.append(typeof child === 'number' ? String(child) : child)
  }
}

/**
 * @param {Element} element
 * @param {Attributes} attributes
 */
export function set(element, attributes) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') element.addEventListener(name.slice(2), value)
    else if (value === undefined || value === false) element.removeAttribute(name)
    else if (element.getAttribute(name) !== String(value))
      element.setAttribute(name, value === true ? '' : String(value))
  }
}

/**
 * An element that the page must have.
 * @param {string} id
 * @returns {HTMLElement}
 */
export function byId(id) {
  const element = document.getElementById(id)
  if (element === null) throw new Error(`the page has no ${id}`)
  return element
}

/** @type {WeakMap<Element, string>} */
const shown = new WeakMap()

/**
 * Replaces the children if their model has changed. The focus stays on the child with the same `data-key`, and open
 * details stay open.
 * @param {Element} parent
 * @param {unknown} model the data that they show
 * @param {() => Child[]} make
 * @returns {boolean} whether it had changed
 */
export function show(parent, model, make) {
  const text = JSON.stringify(model) ?? ''
  if (shown.get(parent) === text) return false
  shown.set(parent, text)
  const focused = parent.contains(document.activeElement) ? document.activeElement?.getAttribute('data-key') : undefined
  const open = [...parent.querySelectorAll('details[open][data-key]')].map((details) =>
    details.getAttribute('data-key'),
  )
  parent.replaceChildren()
  dress(parent, {}, make())
  for (const key of open) parent.querySelector(`details[data-key="${key}"]`)?.setAttribute('open', '')
  const again = focused && parent.querySelector(`[data-key="${focused}"]`)
  if (again instanceof HTMLElement) again.focus()
  return true
}

/** After drawing, the page rests this many times as long. */
const REST = 3

/**
 * Draws a value at once, or after a rest the latest one. So a slow device skips values, and stays responsive.
 * @template T
 * @param {(value: T) => void} draw
 * @returns {(value: T) => void}
 */
export function paced(draw) {
  let restsUntilMs = 0
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer
  const drawNow = (/** @type {T} */ value) => {
    const beganMs = performance.now()
    draw(value)
    restsUntilMs = performance.now() + REST * (performance.now() - beganMs)
  }
  return (value) => {
    clearTimeout(timer)
    const leftMs = restsUntilMs - performance.now()
    if (leftMs > 0) timer = setTimeout(drawNow, leftMs, value)
    else drawNow(value)
  }
}

/**
 * A stored value as it is shown.
 * @param {unknown} value
 */
export function chip(value) {
  const text = typeof value === 'string' ? value : JSON.stringify(value)
  const dot = el('span', { class: 'dot', 'aria-hidden': 'true' })
  dot.style.background = colourOf(text)
  return el('span', { class: 'chip', title: text }, dot, el('span', { class: 'chip-text' }, text))
}

/** @param {number} ms */
export function msText(ms) {
  return ms < 10 ? `${ms.toFixed(1)} ms` : ms < 1_000 ? `${Math.round(ms)} ms` : `${(ms / 1_000).toFixed(1)} s`
}

/** @param {number} bytes */
export function bytesText(bytes) {
  return bytes < 1_000
    ? `${bytes} B`
    : bytes < 1e6
      ? `${(bytes / 1_000).toFixed(1)} kB`
      : bytes < 1e9
        ? `${(bytes / 1e6).toFixed(1)} MB`
        : `${(bytes / 1e9).toFixed(1)} GB`
}

/**
 * @param {string} caption
 * @param {string[]} heads
 * @param {(string | Node)[][]} rows
 */
export function table(caption, heads, rows) {
  return el(
    'div',
    { class: 'scroll', tabindex: 0, role: 'region', 'aria-label': caption },
    el(
      'table',
      {},
      el('caption', {}, caption),
      el('thead', {}, el('tr', {}, ...heads.map((head) => el('th', { scope: 'col' }, head)))),
      el(
        'tbody',
        {},
        ...(rows.length > 0
          ? rows.map(([first = '', ...rest]) =>
              el(
                'tr',
                {},
                el('th', { scope: 'row' }, first),
                ...rest.map((cell) => (cell instanceof HTMLTableCellElement ? cell : el('td', {}, cell))),
              ),
            )
          : [el('tr', {}, el('td', { colspan: heads.length, class: 'none' }, 'nothing yet'))]),
      ),
    ),
  )
}
