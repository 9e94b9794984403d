// One contract: its terms, schedule, error budget, rollouts and latest runs.

import { contractEditor } from './contract_editor.js'
import { button, isOperator } from './shared/alerts.js'
import { ask, askAll, PROVISIONAL, query, Refused } from './shared/api.js'
import { compliance, complianceActions } from './shared/compliance.js'
import { lastSelected, objective, schedule } from './shared/contract_terms.js'
import { destinationActions, destinationPart, loadDestinations } from './shared/destinations.js'
import { dialog } from './shared/dialog.js'
import { element, facts, heading, notice, section, users } from './shared/elements.js'
import { jobTable } from './shared/job_rows.js'
import { prefixed } from './shared/prefix.js'
import { profileFacts } from './shared/profile.js'
import { reportActions } from './shared/report_download.js'
import { changeRollout, rolloutCards } from './shared/rollouts.js'
import { run } from './shared/run.js'
import { scheduleSentence } from './shared/schedule_words.js'
import { inTenant } from './shared/tenant_choice.js'
import { tenantAfter } from './shared/tenants.js'
import { loadTerms, termList } from './shared/terms.js'

const RUNS = 10
const SUBTITLE = 'Contract: what is required of a job’s runs'

const asked = new URLSearchParams(location.search)
const [tenant, name] = [asked.get('tenant') || 'default', asked.get('name') ?? '']
const scope = { tenant, contract: name }
let applied, terms
if (!name) location.replace(prefixed('/contracts'))
heading(name, SUBTITLE)

function termPart(row, session) {
  const spec = row.document.spec ?? {}
  return element('div', { class: 'card', id: 'terms', 'data-key': 'terms', 'data-state': row.version },
    spec.description ? element('p', { class: 'description' }, users(spec.description)) : null,
    facts([
      lastSelected(row),
      row.expected ? ['Schedule', users(terms.schedule ?? ''), schedule(row.expected)] : null,
      spec.objective ? ['Objective', objective(row)] : null,
      ...profileFacts({ ...spec, tenant }),
      ['Version', element('code', {}, row.version)],
    ]),
    terms.schedule ? element('p', { class: 'lead' }, element('strong', {}, users(scheduleSentence(terms.schedule)))) : null,
    termList(terms),
    terms instanceof Refused ? null : element('div', { class: 'buttons' }, button('edit', 'Edit', null), isOperator(session) ? button('remove', 'Remove…', null) : null),
    element('details', {}, element('summary', {}, 'Full contract'), element('pre', { tabindex: '0' }, element('code', {}, JSON.stringify(row.document, null, 2)))))
}

function runPart(runs) {
  if (runs instanceof Refused) return notice('The runs are unavailable', runs.detail)
  return runs.jobs.length ? section('runs', 'Runs', jobTable('Newest first', runs.jobs),
    element('p', {}, element('a', { href: `/jobs${query(scope)}` }, 'Search and export all runs'))) : null
}

const parts = ({ row, runs, rollouts, session, destinations }) => [
  row ? termPart(row, session) : element('div', { class: 'empty card' }, element('p', {}, element('strong', {}, 'This contract is not applied. It may have been removed.')),
    element('p', {}, element('a', { href: '/contracts' }, 'Show all contracts'))),
  rolloutCards((rollouts.rollouts ?? []).filter((one) => one.tenant === tenant && one.name === name), session),
  runPart(runs),
  row ? destinationPart(scope, destinations, session) : null,
  compliance(scope),
]

function draw(data) {
  heading(name, [SUBTITLE, tenantAfter(' · tenant ', tenant)])
  return parts(data)
}

async function load() {
  const [list, runs, rollouts, session] = await askAll(`/contracts/search${query({ tenant, name })}`, `/jobs${query({ ...scope, order: 'time', limit: RUNS, ...PROVISIONAL })}`, '/rollouts', '/session')
  if (list instanceof Refused) throw list
  applied = list.contracts[0]
  terms = applied && await loadTerms(scope, applied.version)
  return { row: applied, runs, rollouts, session, destinations: applied && await loadDestinations(scope) }
}

/** The dialog shows the contract's text, because nothing else keeps it for the user. */
function remove() {
  const { version, text } = terms
  dialog(inTenant(['Remove the contract ', users(name), '?'], tenant), [
    element('p', {}, 'Runs that start from now on fall under another contract that selects them, or else only have to succeed. ',
      'Its schedule ends, and its alerts close. Past outcomes and reports stay as they are.'),
    element('p', {}, 'If you keep it in a file or in Kubernetes, remove it there too, or it returns. To undo the removal, apply this text again:'),
    element('pre', { tabindex: '0' }, text),
  ], 'Remove contract', () => ask('/operations/contracts/remove', { method: 'POST', body: { tenant, name, wait: 0, if_version: version } }), reload, { onConflict: reload })
}

const reload = () => page.reload()
const openEditor = contractEditor(reload)
const edit = () => openEditor({ name, text: terms.text, version: terms.version }, tenant)
const page = run({
  load,
  draw,
  concerns: (job) => job.tenant === tenant && job.contract === name,
  actions: { ...destinationActions(scope, reload), ...complianceActions(scope, () => page.redraw()), ...reportActions, rollout: changeRollout(reload), edit, remove },
})
