// Modal dialogs and the fields of their forms.

import { perform } from './action.js'
import { Refused } from './api.js'
import { element } from './elements.js'

const CONFLICT = 409

/**
 * Shows a dialog, which leaves the page when it closes.
 * @param {unknown} content It has a heading with the ID `dialog-title`.
 * @param {string} [kind] A class for its layout.
 * @returns {HTMLDialogElement}
 */
function show(content, kind) {
  const made = /** @type {HTMLDialogElement} */ (element('dialog', { class: kind, 'aria-labelledby': 'dialog-title' }, content))
  made.addEventListener('close', () => made.remove())
  document.body.append(made)
  made.showModal()
  return made
}

/**
 * A dialog with a form. It shows the progress or the error of `send`, or closes and passes the result to `done`.
 * @template Result
 * @param {unknown} title
 * @param {unknown} fields
 * @param {string} submit The label of its main button.
 * @param {(values: Record<string, string>) => Result | Promise<Result>} send
 * @param {(result: Result) => unknown} done
 * @param {{ progress?: string, onConflict?: () => unknown, kind?: string }} [options] `onConflict` is called if someone
 *   else has changed what the form is about, so that the page behind it can show that change.
 */
export function dialog(title, fields, submit, send, done, { progress, onConflict, kind } = {}) {
  const said = element('p', { class: 'said', role: 'alert' })
  const confirm = element('button', { type: 'submit' }, submit)
  const cancel = element('button', { type: 'button', class: 'quiet' }, 'Cancel')
  const form = /** @type {HTMLFormElement} */ (element('form', {},
    element('h2', { id: 'dialog-title' }, title), fields, said, element('div', { class: 'buttons' }, confirm, cancel)))
  const made = show(form, kind)
  const work = async () => {
    try {
      const result = await send(/** @type {Record<string, string>} */ (Object.fromEntries(new FormData(form))))
      made.close()
      done(result)
    } catch (error) {
      if (error instanceof Refused && error.status === CONFLICT) onConflict?.()
      throw error
    }
  }
  cancel.addEventListener('click', () => made.close())
  form.addEventListener('submit', (event) => {
    event.preventDefault()
    perform(confirm, work, { place: said, progress })
  })
}

/**
 * A dialog that only shows something.
 * @param {unknown} title
 * @param {unknown} content
 * @param {{ close?: string, kind?: string }} [options] `close` is the label of its button.
 * @returns {HTMLDialogElement}
 */
export function plainDialog(title, content, { close = 'Close', kind } = {}) {
  const button = element('button', { type: 'button', class: 'quiet' }, close)
  const made = show([element('h2', { id: 'dialog-title' }, title), content, element('p', { class: 'closing' }, button)], kind)
  button.addEventListener('click', () => made.close())
  return made
}

/**
 * A control with its label. A required text must have more than spaces.
 * @param {string} name
 * @param {unknown} label
 * @param {string} control The control's tag name.
 * @param {Record<string, unknown>} attributes
 * @param {...unknown} parts
 */
export function field(name, label, control, attributes, ...parts) {
  const notBlank = control === 'input' && attributes.required ? { pattern: '.*\\S.*', title: 'Enter more than spaces.' } : {}
  return element('p', {}, element('label', { for: name }, label), element(control, { id: name, name, ...notBlank, ...attributes }, parts))
}

/**
 * The control of a `field`.
 * @param {Element} made
 */
export const controlOf = (made) => /** @type {HTMLInputElement} */ (made.lastElementChild)
