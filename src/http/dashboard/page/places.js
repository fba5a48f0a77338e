/** The layout of the picture: the positions of replicas and of the sides of a cut. Pure geometry, in pixels. */

/**
 * @typedef {{ x: number, y: number }} Point
 * @typedef {{ ids: string[], x: number, y: number, width: number, height: number }} Area
 * @typedef {{ width: number, height: number, isTall: boolean, radius: number, points: Map<string, Point>, areas: Area[] }} Places
 */

/** For the labels of the sides. */
const TOP = 80

/**
 * Every side of a cut has an area, as large as it has replicas: side by side, or one below the other in a narrow window.
 * @param {readonly string[]} ids
 * @param {readonly (readonly string[])[]} sides
 * @param {number} width
 * @returns {Places}
 */
export function placesOf(ids, sides, width) {
  const isTall = width < 620
  const isMany = ids.length > 5
  const height = isTall ? 310 + 62 * Math.max(0, ids.length - 3) + 120 * sides.length : ids.length > 3 ? 470 : 360
  const radius = isMany ? Math.max(17, Math.min(44, width / ids.length / 1.7)) : isTall ? 46 : ids.length > 3 ? 52 : 60
  const home = new Map(ids.map((id, index) => [id, onCircle(index, ids.length)]))
  const areas = areasOf(sides, home, { width, height, isTall })
  const points = new Map(
    areas.flatMap(({ ids: members, ...area }) => {
      const inner = innerOf(area, { radius, count: members.length, isTall })
      return spread(members, home).map(([id, { x, y }]) => {
        return /** @type {const} */ ([id, { x: inner.x + x * inner.width, y: inner.y + y * inner.height }])
      })
    }),
  )
  return { width, height, isTall, radius, points, areas }
}

/**
 * The shift that keeps a text centred at `x` inside the picture.
 * @param {number} x
 * @param {{ text: number, picture: number }} widths
 */
export function shiftInside(x, { text, picture }) {
  const half = text / 2 + 6
  if (x - half < 0) return half - x
  return Math.min(0, picture - half - x)
}

/**
 * On a circle around 0, beginning at the upper left. The last of three is at the bottom.
 * @param {number} index
 * @param {number} count
 * @returns {Point}
 */
function onCircle(index, count) {
  const angle = -Math.PI / 2 - Math.PI / count + (2 * Math.PI * index) / count
  return { x: Math.cos(angle), y: Math.sin(angle) }
}

/**
 * Sides keep the order in which their replicas stand when the network is whole, so that they move little.
 * @param {readonly (readonly string[])[]} sides
 * @param {Map<string, Point>} home
 * @param {{ width: number, height: number, isTall: boolean }} all
 * @returns {Area[]}
 */
function areasOf(sides, home, { width, height, isTall }) {
  const meanOf = (/** @type {readonly string[]} */ side) => {
    const along = side.map((id) => (isTall ? home.get(id)?.y : home.get(id)?.x) ?? 0)
    return along.reduce((sum, each) => sum + each, 0) / side.length
  }
  const sizeOf = (/** @type {readonly string[]} */ side) => side.length + 0.5
  const sum = sides.reduce((all, side) => all + sizeOf(side), 0)
  let at = 0
  return sides
    .toSorted((a, b) => meanOf(a) - meanOf(b))
    .map((side) => {
      const share = sizeOf(side) / sum
      const begin = at
      at += share
      return isTall
        ? { ids: [...side], x: 0, y: begin * height, width, height: share * height }
        : { ids: [...side], x: begin * width, y: 0, width: share * width, height }
    })
}

/**
 * The part of an area in which the centres of its replicas are.
 * @param {Omit<Area, 'ids'>} area
 * @param {{ radius: number, count: number, isTall: boolean }} replicas
 */
function innerOf({ x, y, width, height }, { radius, count, isTall }) {
  const aside = isTall ? radius + 22 : Math.max(radius + 26, count > 2 ? width * 0.15 : width * 0.2)
  const above = TOP + radius
  const below = radius + (isTall ? 40 : 26)
  return {
    x: x + Math.min(aside, width / 2),
    y: y + above,
    width: Math.max(0, width - 2 * aside),
    height: Math.max(0, height - above - below),
  }
}

/**
 * Positions from 0 to 1 in both directions: one in the middle, two on a slope, more on a circle.
 * @param {readonly string[]} members
 * @param {Map<string, Point>} home
 * @returns {[string, Point][]}
 */
function spread(members, home) {
  const of = (/** @type {string} */ id) => home.get(id) ?? { x: 0, y: 0 }
  if (members.length === 1) return members.map((id) => [id, { x: 0.5, y: 0.5 }])
  if (members.length === 2) {
    const [left = '', right = ''] = members.toSorted((a, b) => of(a).x - of(b).x)
    const isRising = of(left).y > of(right).y
    return [
      [left, { x: 0, y: isRising ? 0.9 : 0.1 }],
      [right, { x: 1, y: isRising ? 0.1 : 0.9 }],
    ]
  }
  const circle = members.map((_, index) => onCircle(index, members.length))
  const [left, right] = [Math.min(...circle.map(({ x }) => x)), Math.max(...circle.map(({ x }) => x))]
  const [top, bottom] = [Math.min(...circle.map(({ y }) => y)), Math.max(...circle.map(({ y }) => y))]
  return members.map((id, index) => {
    const { x, y } = circle[index] ?? { x: 0, y: 0 }
    return [id, { x: (x - left) / (right - left), y: (y - top) / (bottom - top) }]
  })
}

/**
 * The line between two areas, a little uneven, as a path.
 * @param {Area} area the one before it
 * @param {boolean} isTall
 */
export function borderOf({ x, y, width, height }, isTall) {
  if (isTall) {
    const at = y + height
    return `M0,${at}C${width * 0.3},${at - 14} ${width * 0.6},${at + 16} ${width},${at - 4}`
  }
  const at = x + width
  return `M${at + 10},0C${at - 22},${height * 0.3} ${at + 26},${height * 0.62} ${at - 10},${height}`
}
