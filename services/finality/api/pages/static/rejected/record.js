// One rejected record with its remedy, and the dialogs that replay it and that send a corrected copy.

import { button } from '../shared/alerts.js'
import { ask, query, Refused, request } from '../shared/api.js'
import { controlOf, dialog, field } from '../shared/dialog.js'
import { element, facts, section, users } from '../shared/elements.js'
import { prefixed } from '../shared/prefix.js'
import { plural, time } from '../shared/words.js'

const SHOWN = 20_000 // characters
const REPLAY_TIMEOUT_MS = 90_000
const FORMAT_HEADER = /^(ce[_-][a-z0-9]+|x-github-event)$/i // A source reads these together with the record.

/**
 * @typedef {object} Letter
 * @property {string} place
 * @property {string} code
 * @property {string} detail
 * @property {string} job
 * @property {string} origin
 * @property {string} published
 * @property {number} length
 * @property {string} remedy
 * @property {string[]} commands They are empty if there is nothing to repair.
 * @property {string} value The record in Base64.
 * @property {[string, string][]} headers
 * @property {{ source: string, tenant: string } | null} correction
 */

/** @type {Letter} */
let loaded
let outcome = ''

/**
 * A record never changes, so it is requested only once.
 * @param {string} place
 */
export async function loadRecord(place) {
  loaded ??= await ask('/operations/dead-letters/show', { method: 'POST', body: { place } })
  return loaded
}

/**
 * The record as text. `isExact` is false if it is not UTF-8, so that an edit would change other bytes too.
 * @param {Letter} letter
 */
function contentOf({ value }) {
  const bytes = Uint8Array.from(atob(value), (character) => character.charCodeAt(0))
  const text = new TextDecoder().decode(bytes)
  return { text, isExact: !text.includes('\ufffd') && !text.includes('\0') }
}

/** @param {Letter} letter */
export function recordPart(letter) {
  const { text, isExact } = contentOf(letter)
  const isEditable = letter.correction && isExact && text
  const command = element('code', {}, `finality dead-letters show ${letter.place} --save FILE`)
  return [
    facts([
      ['Cause', element('code', {}, letter.code)],
      ['Job', letter.job ? users(letter.job) : 'Unknown'],
      ['Source', users(letter.origin)],
      ['Rejected', time(letter.published.replace(' ', 'T'))],
    ], 'card'),
    section('remedy', 'What is wrong',
      letter.detail && letter.detail !== letter.remedy ? element('p', { class: 'bad' }, users(letter.detail)) : null,
      element('p', {}, 'Remedy: ', users(letter.remedy), '.'),
      letter.commands.length ? element('div', { class: 'buttons' }, isEditable ? button('correct', 'Correct and send…', null) : null, button('replay', 'Replay as it is…', null)) : null,
      element('p', { id: 'outcome', role: 'status', 'data-phase': outcome ? 'result' : null }, outcome)),
    section('record', `Content (${plural(letter.length, 'byte')})`,
      element('pre', { tabindex: '0', dir: 'ltr' }, text.slice(0, SHOWN)),
      text.length > SHOWN || !isExact ? element('p', { class: 'note' }, isExact ? 'Only its start is shown. ' : 'It is not text. ', command, ' saves all of its bytes.') : null,
      letter.headers.length ? element('dl', { class: 'pairs' }, letter.headers.map(([name, content]) => [element('dt', {}, users(name)), element('dd', {}, users(content))])) : null),
  ]
}

/** @param {string} text */
function showOutcome(text) {
  outcome = text
  document.getElementById('outcome')?.setAttribute('data-phase', 'result')
  document.getElementById('outcome')?.replaceChildren(text)
}

function replay() {
  const send = async (/** @type {Record<string, string>} */ { again }) => {
    const body = { places: [loaded.place], again: Boolean(again) }
    const [result] = await ask('/operations/dead-letters/replay', { method: 'POST', body, timeoutMs: REPLAY_TIMEOUT_MS })
    if (!result.sent) throw new Refused(0, `The record was not replayed: ${result.why.replace('use --again to', 'select the box to')}.`)
  }
  dialog('Replay this record?', [
    element('p', {}, 'Finality sends the unchanged record through its source again. This helps if you have fixed the cause elsewhere, such as in a Source or a limit.'),
    element('label', { class: 'flag' }, element('input', { type: 'checkbox', name: 'again' }), 'Also if it has been replayed before'),
  ], 'Replay', send, () => showOutcome('The record was replayed. If it is rejected again, the list shows it as a new record.'))
}

function correct() {
  const { source, tenant } = loaded.correction ?? { source: '', tenant: '' }
  const content = field('corrected', 'Corrected record', 'textarea', { required: true, rows: 10, spellcheck: 'false', autocapitalize: 'off' })
  controlOf(content).value = contentOf(loaded).text
  const carried = loaded.headers.filter(([name, text]) => FORMAT_HEADER.test(name) && /^[ -~]*$/.test(text)).map(([name, text]) => [name.replace('_', '-'), text])
  const send = (/** @type {Record<string, string>} */ values) => request(prefixed(`/api/v1/dead-letters/corrections/${encodeURIComponent(values.format.trim())}${query({ tenant })}`),
    { method: 'POST', headers: { ...Object.fromEntries(carried), 'content-type': 'application/json' }, body: controlOf(content).value })
  dialog('Send a corrected copy', [
    element('p', {}, 'Finality checks the copy, and processes it as a report from you. Also fix the sender, or its next record will be rejected too.'),
    content, field('format', 'Source that reads it', 'input', { required: true, value: source, maxlength: 200, autocomplete: 'off', spellcheck: 'false' }),
  ], 'Send', send, () => showOutcome('The corrected record was accepted.'), { kind: 'wide' })
}

export const recordActions = { correct, replay }
