/**
 * Programs that run in the page, and list texts that are hard to read: those too pale, and those that leave their box.
 */

/**
 * Texts whose contrast to what is behind them is below 4.5, the bound of WCAG 2 for small ones. In a picture, what is behind
 * them are the shapes at their centre.
 */
export const PALE = `(() => {
  const rgba = (text) => {
    const [r = 0, g = 0, b = 0, a = 1] = (text.match(/[\\d.]+/g) ?? []).map(Number)
    return text.startsWith('color(') ? [r * 255, g * 255, b * 255, a] : [r, g, b, a]
  }
  const over = ([r, g, b, a], under) => [r, g, b].map((part, index) => part * a + under[index] * (1 - a))
  const light = (rgb) => {
    const [r, g, b] = rgb.map((part) => part / 255).map((part) => part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4)
    return 0.2126 * r + 0.7152 * g + 0.0722 * b
  }
  const contrast = (one, other) => {
    const [high, low] = [light(one), light(other)].sort((a, b) => b - a)
    return (high + 0.05) / (low + 0.05)
  }
  const behind = (element, text) => {
    const box = text.getBoundingClientRect()
    const stack = document.elementsFromPoint(box.left + box.width / 2, box.top + box.height / 2)
    let colour = rgba(getComputedStyle(document.body).backgroundColor).slice(0, 3)
    for (const each of stack.reverse()) {
      if (each instanceof SVGElement && element.contains(each)) continue
      const style = getComputedStyle(each)
      const isShape = each instanceof SVGGeometryElement
      const paint = isShape ? style.fill : style.backgroundColor
      if (paint !== 'none') colour = over(rgba(paint), colour)
    }
    return colour
  }
  const found = []
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT)
  for (let node = walker.nextNode(); node !== null; node = walker.nextNode()) {
    const element = node.parentElement
    const text = node.textContent.trim()
    if (text === '' || !element.checkVisibility({ visibilityProperty: true }) || element.closest('.hidden, title, script, noscript, option')) continue
    element.scrollIntoView({ block: 'center', inline: 'center' })
    const range = document.createRange()
    range.selectNodeContents(node)
    const style = getComputedStyle(element)
    const ink = element instanceof SVGElement ? style.fill : style.color
    const ground = behind(element, range)
    const value = contrast(over(rgba(ink), ground), ground)
    if (value < 4.5) found.push(text.slice(0, 40) + ': ' + value.toFixed(2) + ' ' + ink + ' on ' + ground.map(Math.round))
  }
  return found
})()`

/** Elements that reach out of the window or, in the panels, out of their panel. */
export const OVERFLOWING = `(() => {
  const inside = (element, box) => {
    const { left, right } = element.getBoundingClientRect()
    return left >= box.left - 1 && right <= box.right + 1
  }
  const found = []
  for (const panel of document.querySelectorAll('.panel, .summaries, header, #call, #quorum-choice, .telling, .board-row')) {
    for (const element of panel.querySelectorAll('*')) {
      if (element.closest('.scroll, pre, .hidden, .segments, svg') || !element.checkVisibility()) continue
      if (!inside(element, panel.getBoundingClientRect())) found.push(element.outerHTML.slice(0, 80))
    }
  }
  for (const node of document.querySelectorAll('.node')) {
    const body = node.querySelector('.body').getBoundingClientRect()
    for (const text of node.querySelectorAll('.held')) if (!inside(text, body)) found.push(text.textContent)
  }
  if (document.documentElement.scrollWidth > innerWidth) found.push('the page is wider than its window')
  return found
})()`
