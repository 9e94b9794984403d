// The deleted series, each with the button that restores it.

import { button, isOperator } from './shared/alerts.js'
import { askAll, Refused } from './shared/api.js'
import { element, notice, table, users } from './shared/elements.js'
import { filterForm, textFilter } from './shared/filters.js'
import { run } from './shared/run.js'
import { isNamed, undoActions } from './shared/series_undo.js'
import { tenantAfter } from './shared/tenants.js'
import { count, plural, relative } from './shared/words.js'

const LISTED = 200

/**
 * @typedef {object} DeletedSeries
 * @property {string} tenant
 * @property {string} name
 * @property {string[]} former_names
 * @property {string} by
 * @property {string} at
 * @property {string} reason
 * @property {boolean} is_restorable
 */

const asked = new URLSearchParams(location.search)
const text = asked.get('text') ?? ''

/** @param {DeletedSeries} series */
const matches = (series) => [series.name, ...series.former_names].some((name) => name.toLowerCase().includes(text.toLowerCase()))

/**
 * @param {DeletedSeries} series
 * @param {{ role: string }} session
 */
function row({ tenant, name, former_names: formerNames, by, at, reason, is_restorable: isRestorable }, session) {
  const note = (/** @type {unknown} */ words) => element('span', { class: 'place' }, words)
  const restore = isOperator(session) ? button('restore', 'Restore…', { tenant, name }) : note('Operators can restore it.')
  return [`${tenant}/${name}`, [
    [element('strong', {}, users(name)), formerNames.length ? note(['Formerly ', users(formerNames.join(', '))]) : null, note(tenantAfter('Tenant ', tenant))],
    [relative(at), note(['by ', users(by)])], reason ? users(reason) : null,
    isRestorable ? restore : note('Its next run brings it back.'),
  ], '']
}

/** @param {{ deleted: DeletedSeries[], session: { role: string } }} data */
function draw({ deleted, session }) {
  const wanted = deleted.find((series) => isNamed(series, asked.get('tenant'), asked.get('name')))
  const matching = [...new Set([...(wanted ? [wanted] : []), ...deleted.filter(matches)])]
  const caption = `${matching.length > LISTED ? `The latest ${count(LISTED)} of ` : ''}${plural(matching.length, 'series', 'series')}`
  return [
    wanted ? notice([users(wanted.name), ' was deleted'], null) : null,
    element('p', {}, 'A deleted series is left out of all pages and searches. Restoring it brings back its runs, contract, settings and destinations.'),
    deleted.length > 1 || text ? element('div', { class: 'toolbar' }, filterForm('/deleted', {}, textFilter('text', 'Find a series', text))) : null,
    matching.length ? table(caption, ['Series', 'Deleted', 'Reason', 'Action'], matching.slice(0, LISTED).map((series) => row(series, session)))
      : element('p', { class: 'empty card' }, deleted.length ? 'No deleted series has this name.' : 'No series is deleted.'),
    element('p', {}, element('a', { href: '/' }, 'Show the overview')),
  ]
}

async function load() {
  const [deleted, session] = await askAll('/series/deleted', '/session')
  if (deleted instanceof Refused) throw deleted
  return { deleted, session }
}

run({ load, draw, concerns: () => false, actions: undoActions })
