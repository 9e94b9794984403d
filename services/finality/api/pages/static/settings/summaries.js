// Who gets a daily or weekly summary, with the dialogs that set, preview and remove one.

import { button, dataOf, isOperator } from '../shared/alerts.js'
import { ask, Refused } from '../shared/api.js'
import { dialog, field, plainDialog } from '../shared/dialog.js'
import { element, notice, section, table, users } from '../shared/elements.js'
import { actionRow } from '../shared/menu.js'
import { badge } from '../shared/states.js'
import { inTenant, loadTenants, tenantChoice } from '../shared/tenant_choice.js'
import { tenantAfter } from '../shared/tenants.js'
import { relative, zoneName } from '../shared/words.js'

const PREVIEW_TIMEOUT_MS = 90_000
const LINE = { required: true, autocomplete: 'off', spellcheck: 'false', autocapitalize: 'off' }

const post = (operation, body, timeoutMs) => ask(`/summaries/${operation}`, { method: 'POST', body, timeoutMs })
const place = (...parts) => element('span', { class: 'place' }, parts)

export const loadSummaries = () => post('list', {}).catch((error) => (error instanceof Refused && error.status !== 401 ? error : Promise.reject(error)))

/** A receiver's summary is set in the configuration, and has no tenant. */
function row(summary, session) {
  const { recipient, tenant, every, zone, all_jobs: coversAll, last, problem, warning } = summary
  const changes = tenant && isOperator(session) ? [button('editSummary', 'Edit…', summary), button('removeSummary', 'Remove…', summary)] : []
  return [`summary ${tenant} ${recipient}`, [
    [element('strong', {}, users(recipient)), tenant ? place(tenantAfter('Tenant ', tenant)) : place('Set in the configuration')],
    [users(/^\d/.test(every) ? `Every day at ${every}` : every), place(users(zone))],
    [coversAll ? 'All series' : 'The series that alert it', warning ? place(badge('overdue', 'It would cover nothing')) : null],
    [last ? relative(last) : 'Not yet', problem ? [element('div', {}, badge('failed', 'Not delivered')), place(users(problem))] : null],
    actionRow(`the summary of ${recipient}`, button('previewSummary', 'Preview…', summary), changes),
  ], '']
}

/** allowed: the channels and mail domains that can be chosen. */
export function summaryPart({ summaries, session, destinations: allowed = [] }) {
  if (summaries instanceof Refused) return summaries.status === 404 ? null : section('summaries', 'Summaries', notice('The summaries are unavailable', summaries.detail))
  return section('summaries', 'Summaries',
    allowed.length ? element('p', { class: 'beside' }, button('editSummary', 'New summary…', { allowed })) : null,
    summaries.length ? table('A summary lists what failed, recovered and is getting slower.', ['Recipient', 'When', 'Covers', 'Last sent', 'Action'], summaries.map((one) => row(one, session)))
      : element('p', { class: 'card' }, 'No one gets a summary. ', allowed.length || !isOperator(session) ? 'It is a daily or weekly message about what failed, also for people who get no alerts.'
        : 'An administrator must first allow a Slack channel or a mail domain in the configuration.'))
}

/** A new summary has no version, so the server rejects it if the recipient already gets one. */
async function edit({ tenant: ownTenant, version = '', recipient, every = 'Mon 08:00', zone = zoneName(), all_jobs: coversAll = true, allowed }, done) {
  let accepted = ''
  const send = async ({ tenant = ownTenant, destination = recipient, covers, ...when }) => {
    const body = { tenant, destination: destination.trim(), ...when, all_jobs: covers === 'all', if_version: version }
    if (!body.all_jobs && accepted !== JSON.stringify(body)) {
      const { summary } = await post('preview', { tenant, recipient: body.destination, all_jobs: false }, PREVIEW_TIMEOUT_MS)
      accepted = JSON.stringify(body)
      if (!summary.series) throw new Refused(0, `No series alerts ${body.destination}, so this summary would cover nothing. Choose all series, or submit the form again.`)
    }
    return post('set', body)
  }
  dialog(recipient ? inTenant(['Summary for ', users(recipient)], ownTenant) : 'New summary', [
    recipient ? null : [
      tenantChoice(await loadTenants()),
      field('destination', 'Slack channel or mail address', 'input', { ...LINE, maxlength: 300 }), element('p', { class: 'note hint' }, 'Allowed: ', users(allowed.join(', '))),
    ],
    field('every', 'When, such as Mon 08:00, or 08:00 for every day', 'input', { ...LINE, value: every, maxlength: 200 }),
    field('summary-zone', 'Time zone', 'input', { ...LINE, name: 'zone', value: zone, maxlength: 64 }),
    field('covers', 'What it covers', 'select', {}, element('option', { value: 'all', selected: coversAll }, 'All series'),
      element('option', { value: 'alerted', selected: !coversAll }, 'Only the series that send their alerts there')),
  ], 'Save', send, done, { onConflict: done })
}

async function preview({ recipient, tenant }, showProgress) {
  showProgress('Counting the runs…')
  const { text } = await post('preview', { recipient, tenant }, PREVIEW_TIMEOUT_MS)
  plainDialog(['What ', users(recipient), ' would get now'], element('pre', { tabindex: '0' }, users(text)), { kind: 'wide' })
}

/** What the buttons do, for `run`. `done` is called after each change. */
export const summaryActions = (done) => ({
  editSummary: (pressed) => edit(dataOf(pressed), done),
  previewSummary: (pressed, showProgress) => preview(dataOf(pressed), showProgress),
  removeSummary: (pressed) => {
    const { tenant, recipient, version } = dataOf(pressed)
    dialog(inTenant(['Remove the summary for ', users(recipient), '?'], tenant), element('p', {}, 'Its alerts are not affected.'), 'Remove',
      () => post('remove', { tenant, destination: recipient, if_version: version }), done, { onConflict: done })
  },
})
