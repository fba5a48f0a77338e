/** Colours of values. Only values have colours of their own; red is for what is cut, refused or down. */

/** Fruits that the page suggests. None is red. */
const FRUITS = /** @type {Record<string, string>} */ ({
  pear: '#8bbf3f',
  plum: '#8e4fb0',
  lemon: '#e8b021',
  fig: '#4a5fb5',
  kiwi: '#5d8a35',
  melon: '#2f9c95',
  grape: '#6b3fa0',
  olive: '#7d7a2a',
})

export const SUGGESTED = ['fig', 'melon', 'kiwi', 'grape', 'olive', 'pear', 'plum', 'lemon']

/** @typedef {[number, number, number]} Rgb */

/** So many of the latest values keep this distance in RGB from a new one. The history shows fewer. */
const RECENT = 24
const DISTANCE_MIN = 24
const TRIES_MAX = 90

/** @type {Map<string, Rgb>} */
const known = new Map()

/**
 * The colour of a value as `rgb(…)`: the one that it names, or else one made from its text.
 * @param {string} text
 */
export function colourOf(text) {
  return css(rgbOf(text))
}

/**
 * Black or white, whichever reads better on the colour of a value.
 * @param {string} text
 */
export function inkOn(text) {
  const [r = 0, g = 0, b = 0] = rgbOf(text).map((part) => {
    const share = part / 255
    return share <= 0.040_45 ? share / 12.92 : ((share + 0.055) / 1.055) ** 2.4
  })
  // Here both have the same contrast, 4.58.
  return 0.2126 * r + 0.7152 * g + 0.0722 * b > 0.179 ? '#000' : '#fff'
}

/**
 * @param {string} text
 * @returns {Rgb}
 */
function rgbOf(text) {
  let found = known.get(text)
  if (found !== undefined) return found
  found = computed(nameOf(text))
  // Values that look alike would pass for the same, so a later one moves on by the golden angle.
  for (let tries = 0; tries < TRIES_MAX && !Object.hasOwn(FRUITS, text) && isTaken(found); tries++)
    found = computed(`hsl(${35 + ((137.5 * (known.size + tries)) % 290)} 55% ${32 + 14 * (tries % 3)}%)`)
  // Values come from users, so the cache needs a bound.
  if (known.size > 500) known.clear()
  known.set(text, found)
  return found
}

/**
 * Whether a fruit or a recent value has nearly this colour.
 * @param {Rgb} colour
 */
function isTaken([r, g, b]) {
  const taken = [...Object.keys(FRUITS).map(rgbOf), ...[...known.values()].slice(-RECENT)]
  return taken.some((other) => Math.hypot(r - other[0], g - other[1], b - other[2]) < DISTANCE_MIN)
}

/** @param {string} text */
function nameOf(text) {
  if (Object.hasOwn(FRUITS, text)) return FRUITS[text] ?? ''
  if (/^[a-z]+$/.test(text) && CSS.supports('color', text) && !CSS.supports('all', text)) return text
  let hash = 7
  for (const char of text) hash = (hash * 37 + (char.codePointAt(0) ?? 0)) % 290
  // Hues from 35 to 325 leave out red.
  return `hsl(${hash + 35} 55% 48%)`
}

/** @param {string} colour as style sheets have it */
function computed(colour) {
  const probe = document.createElement('span')
  probe.style.color = colour
  document.body.append(probe)
  const numbers = getComputedStyle(probe).color.match(/[\d.]+/g) ?? []
  probe.remove()
  const [r = 128, g = 128, b = 128] = numbers.map(Number)
  return /** @type {Rgb} */ ([r, g, b])
}

/** @param {Rgb} colour */
function css([r, g, b]) {
  return `rgb(${r} ${g} ${b})`
}
