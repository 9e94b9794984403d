// The compliance report of one contract. It is loaded on request, because it reads all runs of its period.

import { button } from './alerts.js'
import { ask, pathOf, query } from './api.js'
import { element, facts, section, users } from './elements.js'
import { reports } from './report_download.js'
import { count, time } from './words.js'

const LISTED = 10
const TIMEOUT_MS = 11 * 60_000 // The server gives up after ten minutes.

let report = null

const WORDS = { missed: 'not met', SATISFIED: 'succeeded', VIOLATED: 'failed or missed', EXPIRED: 'timed out', UNPROVEN: 'result unknown', CANCELLED: 'cancelled' }
const word = (name) => WORDS[name] ?? name.replace('_', ' ')
const counts = (numbers) => Object.entries(numbers).filter(([, number]) => number).map(([name, number]) => `${count(number)} ${word(name)}`).join(', ') || 'None'

function listed(rows, total, describe) {
  return element('ul', { class: 'lacks' }, rows.slice(0, LISTED).map((one) => element('li', {}, element('a', { href: pathOf(one.job) }, users(one.job.split('/').pop())), ': ', ...describe(one))),
    total > LISTED ? element('li', { class: 'note' }, `and ${count(total - LISTED)} more`) : null)
}

const verdict = (row, reason) => [element('strong', { class: ['missed', 'incomplete'].includes(row.verdict) ? 'missed' : null }, word(row.verdict)),
  reason ? element('span', { class: 'place' }, reason) : null]

function figures({ contract: row, verdict_note: reason, made }) {
  if (!row) return element('p', {}, 'This contract had no runs in the last 30 days.')
  const told = row.notifications
  return element('div', { class: 'card' }, facts([
    ['Verdict', ...verdict(row, reason)],
    ['Runs', counts(row.runs)],
    ['First outcomes', counts(row.first_outcomes)],
    told.misses ? ['Problems', counts({ notified: told.notified, ...told.not_notified, 'without a receipt': told.unknown })] : null,
    told.notified ? ['Time to notify', `Median ${Math.round(told.median_s)} s, slowest ${Math.round(told.longest_s)} s`] : null,
    row.amended ? ['Amendments', listed(row.amendments, row.amended, (one) => [`${word(one.before)} to ${word(one.after)}, `, time(one.arrived || one.certified), one.sender ? [', sent by ', users(one.sender)] : null])] : null,
    row.excuses.length ? ['Excuses', listed(row.excuses, row.excuses.length, (one) => [users(one.reason), ' (', users(one.by), ')'])] : null,
    ['As of', time(made)],
  ]))
}

export const compliance = (scope) => section('compliance', 'Compliance',
  element('p', {}, button('report', 'Count the last 30 days', null)), element('div', {}, report ? figures(report) : null), reports(scope))

/** What the button does, for `run`. `done` draws the page again. */
export const complianceActions = (scope, done) => ({
  report: async (_, showProgress) => {
    showProgress('Counting the runs…')
    report = await ask(`/report/contract${query(scope)}`, { timeoutMs: TIMEOUT_MS })
    done()
  },
})
