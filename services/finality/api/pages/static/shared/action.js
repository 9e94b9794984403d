// Runs what a user has requested, and shows its progress, result or error next to the control that requested it.

import { Refused } from './api.js'
import { element, users } from './elements.js'

/** @type {WeakMap<Element, Element>} */
const notes = new WeakMap()

/**
 * The text that tells a user why a request failed.
 * @param {unknown} error
 * @returns {string}
 */
export function errorText(error) {
  if (!(error instanceof Refused)) return `The dashboard failed (${error}). Reload the page and try again.`
  return error.status === 0 && error.detail ? `${error.message}. ${error.detail}` : error.detail || error.message
}

/**
 * Returns the note of a control, which page updates leave in place. A menu closes when one of its buttons is pressed, so
 * the note follows the whole row of buttons. If the control has left the page, the note goes below the page's title.
 * @param {Element} control
 * @returns {Element}
 */
function noteOf(control) {
  const known = notes.get(control)
  if (known?.isConnected) return known
  const note = element('span', { class: 'action-note', role: 'status', 'data-kept': true })
  const row = control.closest('.buttons')
  if (!control.isConnected) document.getElementById('title')?.after(note)
  else if (row) row.append(note)
  else if (control.localName === 'a') control.parentElement?.append(note)
  else control.after(note)
  for (const other of note.parentElement?.querySelectorAll(':scope > .action-note:not([data-phase=progress])') ?? []) {
    if (other !== note) other.remove()
  }
  notes.set(control, note)
  return note
}

/**
 * @typedef {object} Options
 * @property {string} [progress] The text that is shown until the work has finished.
 * @property {Element} [place] An existing live region for the texts. By default, a note is added after the control.
 */

/**
 * Runs `work` for a control, unless that control is still busy. If `work` returns a promise, the control is busy until
 * it settles. A string or a node that it yields is shown as the result, and whatever it throws is shown as the error.
 * @param {Element} control
 * @param {(showProgress: (text: string) => void) => unknown} work
 * @param {Options} [options]
 * @returns {Promise<boolean>} Whether the work ran and succeeded. The promise is never rejected.
 */
export async function perform(control, work, { progress = 'Working…', place } = {}) {
  if (control.hasAttribute('aria-busy') || control.hasAttribute('aria-disabled')) return false
  /** @type {(phase: 'progress' | 'result' | 'error', content: string | Node) => void} */
  const show = (phase, content) => {
    const note = place?.isConnected ? place : noteOf(control)
    note.setAttribute('data-phase', phase)
    note.replaceChildren(typeof content === 'string' ? users(content) : content)
  }
  const clear = () => {
    notes.get(control)?.remove()
    place?.removeAttribute('data-phase')
    place?.replaceChildren()
  }
  try {
    clear()
    let result = work((text) => show('progress', text))
    if (result instanceof Promise) {
      control.setAttribute('aria-busy', 'true')
      if (!(place ?? notes.get(control))?.matches(':is(body *)[data-phase]')) show('progress', progress)
      result = await result
    }
    if (typeof result === 'string' || result instanceof Node) show('result', result)
    else clear()
    return true
  } catch (error) {
    if (!(error instanceof Refused)) console.error(error)
    show('error', errorText(error))
    return false
  } finally {
    control.removeAttribute('aria-busy')
  }
}
