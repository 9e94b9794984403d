// The records that Finality could not process, which the commands call dead letters, or one of them in full.

import { loadRecord, recordActions, recordPart } from './rejected/record.js'
import { isOperator } from './shared/alerts.js'
import { ask, query } from './shared/api.js'
import { element, heading, table, users } from './shared/elements.js'
import { filterForm, selectFilter, textFilter } from './shared/filters.js'
import { run } from './shared/run.js'
import { count, none, plural, relative } from './shared/words.js'

const PAGE = 50
const MAX_LETTERS = 1000 // The API returns no more.

/** @typedef {{ place: string, source: string, code: string, detail: string, at: string, job: string }} Row */

const asked = new URLSearchParams(location.search)
const place = asked.get('place')
const filters = { text: asked.get('text') ?? '', cause: asked.get('cause') ?? '' }
const first = Math.max(0, Number.parseInt(asked.get('from') ?? '', 10) || 0)
if (place) heading(`Rejected record ${place}`, null)

/** @param {Row} row */
const matches = ({ code, job, source, detail }) =>
  ['', code].includes(filters.cause) && [job, source, detail].join('\n').toLowerCase().includes(filters.text.toLowerCase())

/** @param {Row} row */
const cells = (row) => [row.place, [
  element('a', { href: `/rejected${query({ place: row.place })}` }, `Record ${row.place}`),
  [row.job ? users(row.job) : none(), element('span', { class: 'place' }, row.source ? ['From ', users(row.source)] : null)],
  [element('code', {}, row.code), element('span', { class: 'place' }, users(row.detail))],
  relative(row.at),
], '']

/** @param {Row[]} letters */
function listPart(letters) {
  if (!letters.length) return element('p', { class: 'empty card' }, 'No record has been rejected.')
  const matching = letters.filter(matches)
  const turn = (/** @type {string} */ text, /** @type {number} */ from) => element('a', { href: `/rejected${query({ ...filters, from: from || '' })}` }, text)
  const limit = letters.length >= MAX_LETTERS ? `. Only the newest ${count(MAX_LETTERS)} are searched.` : ''
  return [
    element('p', {}, 'Finality could not process these records, so their runs may go unnoticed. Open one to read it, correct it or replay it. It stays in this list afterwards.'),
    element('div', { class: 'toolbar' }, filterForm('/rejected', {}, textFilter('text', 'Job, source or error', filters.text),
      selectFilter('cause', letters.map((row) => row.code), filters.cause))),
    matching.length ? table(`${plural(matching.length, 'record')}, newest first${limit}`, ['Record', 'Job', 'Cause', 'Rejected'], matching.slice(first, first + PAGE).map(cells))
      : element('p', { class: 'empty card' }, 'No record matches this filter.'),
    matching.length > PAGE ? element('nav', { class: 'turn', 'aria-label': 'More records' }, first ? turn('First page', 0) : null,
      first + PAGE < matching.length ? turn('Next page', first + PAGE) : null) : null,
  ]
}

async function load() {
  if (!isOperator(await ask('/session'))) return {}
  return place ? { record: await loadRecord(place) } : { letters: await ask('/dead-letters') }
}

/** @param {{ record?: import('./rejected/record.js').Letter, letters?: Row[] }} data */
function draw({ record, letters }) {
  if (record) return [recordPart(record), element('p', {}, element('a', { href: '/rejected' }, 'Show all rejected records'))]
  return letters ? listPart(letters) : element('p', { class: 'empty card' }, 'Only operators and administrators can see rejected records.')
}

run({ load, draw, concerns: () => false, actions: recordActions })
