// The dialogs that create a silence.

import { ask } from './api.js'
import { dialog, field } from './dialog.js'
import { element } from './elements.js'
import { parseLabels, splitLabels } from './profile.js'
import { inTenant, loadTenants, tenantChoice } from './tenant_choice.js'

const PERIODS = [[60, '1 hour'], [240, '4 hours'], [720, '12 hours'], [1440, '1 day'], [4320, '3 days'], [10_080, '1 week']]
const EFFECT = 'Finality still records every run, and reports alerts that are still open when the silence ends.'

/**
 * @typedef {object} Subject What a silence button is about.
 * @property {string} tenant
 * @property {string} [series] The one series that the page or the row shows.
 * @property {string} [alert] The ID of an alert.
 * @property {string[]} [affected] That alert's series.
 * @property {string} [contract]
 */

/** @param {boolean} [autofocus] */
const commonFields = (autofocus) => [
  field('reason', 'Reason', 'input', { required: true, autofocus, maxlength: 200, autocomplete: 'off' }),
  field('minutes', 'Duration', 'select', {}, PERIODS.map(([value, text]) => element('option', { value }, text))),
]

/**
 * @param {object} scope
 * @param {Record<string, string>} values
 */
const create = (scope, { reason, minutes }) => ask('/silences', { method: 'POST', body: { ...scope, reason, minutes: Number(minutes) } })

/**
 * The scopes that can be chosen. The first is the narrowest one that covers what the user was looking at.
 * @param {Subject} subject
 * @returns {{ text: string, scope: object }[]}
 */
function scopesOf({ series, alert, affected = [], contract }) {
  const only = (/** @type {string} */ name) => ({ text: `Only the series ${name}`, scope: { series: name } })
  const everyRun = contract === 'default' ? 'Every run without a contract' : `Every run of the contract ${contract}`
  return [
    ...(series ? [only(series)] : []),
    ...(alert ? [{ text: 'This alert, with any series that joins it', scope: { alert } }] : []),
    ...affected.filter((name) => name !== series).map(only),
    ...(contract && contract !== '*' ? [{ text: everyRun, scope: { contract } }] : []),
  ]
}

/**
 * @param {Subject} subject
 * @param {() => unknown} done
 */
export function silenceSubject(subject, done) {
  const scopes = scopesOf(subject)
  dialog(inTenant('Silence notifications', subject.tenant), [
    field('scope', 'Send no notifications for', 'select', {}, scopes.map(({ text }, value) => element('option', { value }, text))),
    commonFields(true), element('p', { class: 'note' }, EFFECT),
  ], 'Silence', (values) => create({ tenant: subject.tenant, ...scopes[Number(values.scope)].scope }, values), done)
}

/**
 * @param {{ tenant: string, owner: string, label: string }} filters Those of the page.
 * @param {() => unknown} done
 */
export async function silenceGroup(filters, done) {
  dialog('Silence by owner or label', [
    element('p', {}, 'Finality will send no notifications for the series that match everything you enter.'),
    tenantChoice(await loadTenants(), filters.tenant),
    field('owner', 'Owner', 'input', { value: filters.owner, maxlength: 100, autocomplete: 'off' }),
    field('label', 'Labels, such as team=data, tier=1', 'input', { value: filters.label, autocomplete: 'off' }), commonFields(),
  ], 'Silence', (values) => create({ tenant: values.tenant, series_owner: values.owner.trim(), labels: parseLabels(splitLabels(values.label)) }, values), done)
}
