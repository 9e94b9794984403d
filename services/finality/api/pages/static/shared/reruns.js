// The reruns of a job, and the buttons by which operators rerun a job and decide about action requests.

import { button, dataOf, isOperator } from './alerts.js'
import { ask, partsOf, pathOf } from './api.js'
import { dialog, field } from './dialog.js'
import { element, table, users } from './elements.js'
import { cause } from './job_rows.js'
import { badge, runBadge } from './states.js'
import { inTenant } from './tenant_choice.js'
import { none, plural, seconds, time } from './words.js'

/** Whether a person can still approve or reject an action request. */
export const isWaiting = ({ state, approval }) => state === 'awaiting approval' && approval.decision === 'pending' && Date.parse(approval.expires) > Date.now()

/** The button that reruns a job, or null. actions: those that would rerun it. */
export const rerunButton = (key, actions) => (actions.length ? button('rerun', 'Rerun…', { key, actions }) : null)

/** The jobs that count as later attempts. */
export const rerunTable = (jobs) => table(`${plural(jobs.length, 'rerun')}. Each one counts as an attempt of this run.`, ['Rerun', 'Result', 'Started', '#Duration'], jobs.map((job) => [job.key, [
  [element('a', { href: pathOf(job.key) }, users(job.display_name)), element('span', { class: 'cause place' }, cause(job))],
  runBadge(job), time(job.time), job.duration_s === null ? none() : seconds(job.duration_s),
]]), 'cards')

/** Requests that wait for approval. isLinked: whether each one names its job. */
export const approvalList = (orders, session, isLinked = false) => element('ul', { class: 'alerts card' }, orders.map(({ id, action, job, approval, requested_by: by }) =>
  element('li', { 'data-key': `approval ${id}` },
    element('div', {}, badge('overdue', 'Needs approval'), ' · ', element('code', {}, users(action)),
      isLinked ? [' for ', element('a', { href: pathOf(job) }, users(partsOf(job).id))] : null,
      element('span', { class: 'place' }, by ? ['Requested by ', users(by)] : 'Requested by the contract', ' · expires ', time(approval.expires))),
    isOperator(session) ? element('div', { class: 'buttons' }, button('approve', 'Approve…', { id, action }), button('reject', 'Reject…', { id, action })) : null)))

function decide(pressed, verb, decision, effect, done) {
  const { id, action } = dataOf(pressed)
  dialog(`${verb} this action?`, [
    element('p', {}, effect, element('code', {}, users(action)), '. Your name is recorded with the decision.'),
    field('comment', 'Comment (optional)', 'input', { maxlength: 500, autocomplete: 'off' }),
  ], verb, ({ comment }) => ask(`/approvals/${encodeURIComponent(id)}`, { method: 'PUT', body: { decision, comment } }), done)
}

/** What the buttons do, for `run`. `done` is called after each change. */
export const rerunActions = (done) => ({
  approve: (pressed) => decide(pressed, 'Approve', 'approved', 'Finality will run ', done),
  reject: (pressed) => decide(pressed, 'Reject', 'rejected', 'Finality will count this request as failed, and will not run ', done),
  rerun: (pressed) => {
    const { key, actions } = dataOf(pressed)
    dialog(inTenant('Run it again?', partsOf(key).tenant), [
      element('p', {}, 'The rerun counts as the next attempt of this run, and its result replaces this one.'),
      field('action', 'Action', 'select', { required: true }, actions.length > 1 ? element('option', { value: '' }, 'Choose an action') : null,
        actions.map(({ name, needs_approval: needsApproval }) => element('option', { value: name }, needsApproval ? `${name} (needs approval)` : name))),
    ], 'Rerun', (body) => ask(`${pathOf(key)}/rerun`, { method: 'POST', body }), done, { progress: 'Waiting until the request is certified…' })
  },
})
