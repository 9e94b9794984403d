// Updates a DOM tree in place to match a newly rendered one, which preserves focus, selection, open details and the
// scroll position. Rows are matched by their `data-key`. A node with `data-kept` and the attribute `aria-busy` belong to
// an action, so they stay.

const keyOf = (node) => node.dataset?.key
const firstRendered = (node) => (node?.dataset?.kept === undefined ? node : firstRendered(node.nextSibling))

/** Whether two trees have the same rows in the same order. */
export function sameRows(old, fresh) {
  const keys = (tree) => [...tree.querySelectorAll('[data-key]')].map(keyOf).join('\n')
  return keys(old) === keys(fresh)
}

/** Updates the content of the rows that both trees have. No row is added, removed or moved. */
export function patchRows(old, fresh) {
  const rows = new Map([...fresh.querySelectorAll('[data-key]')].map((row) => [keyOf(row), row]))
  for (const row of old.querySelectorAll('[data-key]')) {
    if (rows.has(keyOf(row))) patch(row, rows.get(keyOf(row)))
  }
}

/** Updates `old` to match `fresh`, which has the same tag name. A row is marked as changed if its `data-state` differs
 * or, without one, its text. */
export function patch(old, fresh) {
  if (old.isEqualNode(fresh)) return
  if (old.nodeType !== Node.ELEMENT_NODE) {
    old.data = fresh.data
    return
  }
  const stateOf = () => old.dataset.state ?? old.textContent
  const said = stateOf()
  patchAttributes(old, fresh)
  patchChildren(old, fresh)
  if (keyOf(old) !== undefined && stateOf() !== said) old.classList.add('changed')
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

function patchChildren(old, fresh) {
  const rows = new Map([...old.children].filter((child) => keyOf(child) !== undefined).map((child) => [keyOf(child), child]))
  let next = firstRendered(old.firstChild)
  for (const child of [...fresh.childNodes]) {
    const alike = next && next.nodeName === child.nodeName && keyOf(next) === undefined ? next : null
    const known = keyOf(child) === undefined ? alike : rows.get(keyOf(child))
    if (!known) {
      old.insertBefore(child, next)
      continue
    }
    if (known === next) next = firstRendered(next.nextSibling)
    else old.insertBefore(known, next)
    patch(known, child)
  }
  while (next) {
    const gone = next
    next = firstRendered(next.nextSibling)
    gone.remove()
  }
}
