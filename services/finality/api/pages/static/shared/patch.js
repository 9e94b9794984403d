// Updates a DOM tree in place to match a newly rendered one, which preserves focus, selection, open details and the
// scroll position. Elements are matched by their `data-key` or their ID. A node with `data-kept` and the attribute
// `aria-busy` belong to an action, so they stay.

const LISTS = new Set(['TBODY', 'UL', 'OL'])

const isRow = (node) => node.dataset?.key !== undefined
const keyOf = (node) => (isRow(node) || node.id ? `${node.nodeName} ${node.dataset.key ?? node.id}` : undefined)
const firstRendered = (node) => (node?.dataset?.kept === undefined ? node : firstRendered(node.nextSibling))

/**
 * Updates `old` to match `fresh`, which has the same tag name, and returns whether a change of a list was held back.
 * If `held` is 'order', the rows of each list keep their order. If it is 'rows', none is added or removed either, and a
 * row that can no longer be updated is marked as outdated.
 */
export function patch(old, fresh, held = '') {
  const focused = document.activeElement
  const waits = patchNode(old, fresh, held)
  if (focused?.isConnected && focused !== document.activeElement) focused.focus({ preventScroll: true }) // It was moved.
  return waits
}

/** A row is marked as changed if its `data-state` differs or, without one, its text. */
function patchNode(old, fresh, held) {
  if (old.isEqualNode(fresh)) return false
  if (old.nodeType !== Node.ELEMENT_NODE) {
    old.data = fresh.data
    return false
  }
  const stateOf = () => old.dataset.state ?? old.textContent
  const before = stateOf()
  patchAttributes(old, fresh)
  const waits = patchChildren(old, fresh, held)
  if (isRow(old) && stateOf() !== before) old.classList.add('changed')
  return waits
}

function patchAttributes(old, fresh) {
  const kept = old.nodeName === 'DETAILS' ? 'open' : 'aria-busy'
  for (const { name } of [...old.attributes]) {
    if (name !== kept && !fresh.hasAttribute(name)) old.removeAttribute(name)
  }
  for (const { name, value } of fresh.attributes) {
    if (name !== kept && old.getAttribute(name) !== value) old.setAttribute(name, value)
  }
}

function outdated(row) {
  const copy = row.cloneNode(true)
  copy.className = 'outdated'
  return copy
}

/** Returns the nodes that an element is to have: those of `fresh`, or what `held` leaves of them in a list. */
function wantedChildren(old, fresh, held) {
  const children = [...fresh.childNodes]
  const rows = [...old.childNodes]
  if (!held || !LISTS.has(old.nodeName) || !rows.length || ![...rows, ...children].every(isRow)) return children
  const updates = new Map(children.map((child) => [keyOf(child), child]))
  if (held === 'rows') return rows.map((row) => updates.get(keyOf(row)) ?? outdated(row))
  const staying = rows.map((row) => updates.get(keyOf(row))).filter(Boolean)
  const isStaying = new Set(staying)
  return children.map((child) => (isStaying.has(child) && staying.shift()) || child)
}

/** Returns the node without a key that `child` updates, if any. A table or list is also found behind other nodes. */
function alike(next, child) {
  const hasRows = child.nodeName === 'TABLE' || LISTS.has(child.nodeName)
  for (let node = next; node; node = hasRows && firstRendered(node.nextSibling)) {
    if (node.nodeName === child.nodeName && keyOf(node) === undefined) return node
  }
  return null
}

function patchChildren(old, fresh, held) {
  const children = wantedChildren(old, fresh, held)
  let waits = children.length !== fresh.childNodes.length || children.some((child, at) => child !== fresh.childNodes[at])
  const keys = new Set(children.map(keyOf))
  const keyed = new Map()
  for (const child of [...old.children].filter(keyOf)) {
    if (keys.has(keyOf(child))) keyed.set(keyOf(child), child)
    else child.remove()
  }
  let next = firstRendered(old.firstChild)
  for (const child of children) {
    const known = keyOf(child) === undefined ? alike(next, child) : keyed.get(keyOf(child))
    keyed.delete(keyOf(child))
    if (known && known === next) next = firstRendered(next.nextSibling)
    else old.insertBefore(known ?? child, next)
    if (known && patchNode(known, child, held)) waits = true
  }
  while (next) {
    const gone = next
    next = firstRendered(next.nextSibling)
    gone.remove()
  }
  return waits
}
