// The links to a compliance report, and the dialog that chooses its period.

import { button, dataOf } from './alerts.js'
import { query } from './api.js'
import { controlOf, field, plainDialog } from './dialog.js'
import { element, users } from './elements.js'

const DAY_MS = 86_400_000
const FORMATS = { html: 'page', csv: 'figures as CSV', 'runs-csv': 'runs with proofs as CSV', json: 'JSON to verify' }

/** @typedef {{ tenant?: string, contract?: string }} Scope */

/** @param {number} timeMs */
const dateOf = (timeMs) => new Date(timeMs).toISOString().slice(0, 10)

/**
 * The latest complete periods of the calendar in UTC, each with its start and its exclusive end in milliseconds.
 * @returns {Record<string, [number, number]>}
 */
function usualPeriods() {
  const now = new Date()
  const year = now.getUTCFullYear()
  const month = now.getUTCMonth()
  const monday = Date.UTC(year, month, now.getUTCDate() - (now.getUTCDay() + 6) % 7)
  const quarter = month - month % 3
  return {
    'Last week': [monday - 7 * DAY_MS, monday],
    'Last month': [Date.UTC(year, month - 1), Date.UTC(year, month)],
    'Last quarter': [Date.UTC(year, quarter - 3), Date.UTC(year, quarter)],
    'Last year': [Date.UTC(year - 1, 0), Date.UTC(year, 0)],
  }
}

/** @param {object} selection The report's scope and period. */
const links = (selection) => Object.entries(FORMATS).map(([format, text], at) =>
  [at ? ', ' : '', element('a', { href: `/api/v1/report${query({ ...selection, format })}`, download: '' }, text)])

/**
 * The links to the report of the last 30 days, and the button for `reportActions`.
 * @param {Scope} scope
 */
export const reports = (scope) => element('p', { class: 'reports' }, 'Compliance report for the last 30 days: ', links(scope), '. ',
  button('reportPeriod', 'Another period…', scope))

/** @param {Scope} scope */
function choosePeriod(scope) {
  const periods = usualPeriods()
  const choice = field('period', 'Period', 'select', {}, [...Object.keys(periods), 'Other'].map((name) => element('option', {}, name)))
  const first = field('first', 'First day (UTC)', 'input', { type: 'date', min: '1970-01-01', max: '9999-12-31' })
  const last = field('last', 'Last day (UTC)', 'input', { type: 'date', min: '1970-01-01', max: '9999-12-31' })
  const place = element('div', { role: 'status' })

  const showLinks = () => {
    const sinceMs = controlOf(first).valueAsNumber
    const untilMs = Math.min(controlOf(last).valueAsNumber + DAY_MS, Date.now())
    place.replaceChildren(sinceMs < untilMs
      ? element('p', {}, 'Download: ', links({ ...scope, since: new Date(sinceMs).toISOString(), until: new Date(untilMs).toISOString() }), '.')
      : element('p', { class: 'bad' }, 'Choose a first day that is neither after the last day nor in the future.'))
  }
  const fillDates = () => {
    const period = periods[controlOf(choice).value]
    if (!period) return
    controlOf(first).value = dateOf(period[0])
    controlOf(last).value = dateOf(period[1] - DAY_MS)
    showLinks()
  }
  const dates = element('div', { class: 'side-by-side' }, first, last)
  choice.addEventListener('change', fillDates)
  dates.addEventListener('input', () => {
    controlOf(choice).value = 'Other'
    showLinks()
  })
  fillDates()
  plainDialog('Compliance report', [
    element('p', {}, scope.contract ? ['For the contract ', users(scope.contract)] : 'For all contracts', scope.tenant ? [' of tenant ', users(scope.tenant)] : ' of all your tenants', '.'),
    choice, dates, place,
  ])
}

export const reportActions = { reportPeriod: (/** @type {HTMLElement} */ pressed) => choosePeriod(dataOf(pressed)) }
