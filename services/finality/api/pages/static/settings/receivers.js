// The receivers of the user's alerts with their delivery status, and the dialogs that test one.

import { button, causeWord, dataOf } from '../shared/alerts.js'
import { ask, Refused } from '../shared/api.js'
import { controlOf, dialog, field } from '../shared/dialog.js'
import { element, table, users } from '../shared/elements.js'
import { labelTexts } from '../shared/profile.js'
import { badge } from '../shared/states.js'
import { tenantChoice } from '../shared/tenant_choice.js'
import { hasSeveralTenants } from '../shared/tenants.js'
import { plural, relative } from '../shared/words.js'

const TEST_TIMEOUT_MS = 60_000
const WAITING = { progress: 'Waiting for the receiver, for up to a minute…' }

/**
 * @typedef {{ at: string, accepted: boolean, problem?: string } | null} Delivery
 * @typedef {{ name: string, kind: string, last_delivery: Delivery, undelivered: number, last_test: Delivery }} Status
 * @typedef {{ tenants: string[], contracts?: string[], owners?: string[], labels?: Record<string, string>, causes: string[] }} Filters
 * @typedef {Record<string, string[]>} Allowed The channels and mail domains of each tenant.
 * @typedef {{ receivers: (Status & Filters)[], destination_receivers?: (Status & { allowed: Allowed })[] }} ReceiverList
 */

/** @param {...unknown} parts */
const place = (...parts) => element('span', { class: 'place' }, parts)

/**
 * @param {Delivery} last
 * @param {string} otherwise
 */
const delivery = (last, otherwise) => (last
  ? [last.accepted ? badge('succeeded', 'Accepted') : badge('failed', 'Not accepted'), ' ', relative(last.at), last.problem ? place('Error: ', users(last.problem)) : null]
  : otherwise)

/** @param {Filters} receiver */
function filtersOf({ tenants, contracts, owners, labels, causes }) {
  const hidden = ['only some']
  const lines = Object.entries({
    Tenants: hasSeveralTenants() ? tenants : [],
    Contracts: contracts ?? hidden,
    Owners: owners ?? hidden,
    Labels: labels ? labelTexts(labels) : hidden,
    Causes: causes.map(causeWord),
  }).filter(([, values]) => values.length)
  return lines.length ? lines.map(([name, values]) => element('div', {}, `${name}: `, users(values.join(', ')))) : 'All alerts about runs'
}

/** @param {Allowed} allowed */
const choicesOf = (allowed) => ['Alerts of the series and contracts that choose it',
  Object.entries(allowed).map(([tenant, entries]) => place(hasSeveralTenants() ? [users(tenant), ': '] : null, users(entries.join(', '))))]

/**
 * @param {string} key
 * @param {Status} receiver
 * @param {unknown} receives
 * @param {unknown} action
 */
const row = (key, receiver, receives, action) => [`${key} ${receiver.name}`, [
  [element('strong', {}, users(receiver.name)), place(receiver.kind)], receives,
  [receiver.undelivered ? element('div', {}, badge('failed', `${plural(receiver.undelivered, 'alert')} not delivered`)) : null, delivery(receiver.last_delivery, 'None in the last 3 days')],
  delivery(receiver.last_test, 'None'), action,
], '']

/**
 * @param {ReceiverList | null} list It is null for a reader.
 * @param {{ role: string }} session
 */
export function receiverPart(list, session) {
  if (!list) return element('p', { class: 'card' }, 'Only operators and administrators can see the receivers.')
  const rows = [
    ...list.receivers.map((one) => row('receiver', one, filtersOf(one), session.role === 'admin' ? button('test', 'Send a test…', one.name) : place('Administrators can test it.'))),
    ...(list.destination_receivers ?? []).map((one) => row('destinations', one, choicesOf(one.allowed), button('testAllowed', 'Test a destination…', one.allowed))),
  ]
  return [
    rows.length ? table('A receiver gets every alert that matches it.', ['Receiver', 'Receives', 'Last delivery', 'Last test', 'Action'], rows)
      : element('p', { class: 'card' }, 'The dashboard’s configuration lists no receiver for your alerts.'),
    element('p', { class: 'note' }, 'A series or a contract chooses its Slack channels and mail addresses on its page. A contract chooses among the other receivers in ',
      element('code', {}, 'alerts.routes'), '. An administrator adds them under ', element('code', {}, 'alerts.receivers'), ' in the configuration.'),
  ]
}

/**
 * @param {string} receiver
 * @param {() => unknown} reload
 */
function testReceiver(receiver, reload) {
  const send = async () => {
    /** @type {{ answers: { is_taken: boolean, answer: string }[] }} */
    const { answers } = await ask('/receivers/test', { method: 'POST', body: { receiver }, timeoutMs: TEST_TIMEOUT_MS })
    const failed = answers.find((answer) => !answer.is_taken)
    if (!failed) return
    reload()
    throw new Refused(0, `The receiver did not accept the test (${failed.answer}). Ask an administrator to check its URL and key.`)
  }
  dialog(['Test ', users(receiver), '?'], element('p', {}, 'Finality sends an alert that is marked as a test, and then resolves it. This can page the person on call.'),
    'Send test', send, reload, WAITING)
}

/**
 * @param {Allowed} allowed
 * @param {() => unknown} reload
 */
function testAllowed(allowed, reload) {
  const tenant = tenantChoice(Object.keys(allowed))
  const destination = field('destination', 'Slack channel or mail address', 'input', { required: true, maxlength: 318, autocomplete: 'off', spellcheck: 'false', autocapitalize: 'off' })
  const hint = element('p', { class: 'note hint' })
  const suggest = () => {
    const entries = allowed[controlOf(tenant).value] ?? []
    controlOf(destination).value = entries.find((entry) => !entry.startsWith('@')) ?? ''
    hint.replaceChildren(entries.length ? users(`Allowed: ${entries.join(', ')}`) : '')
  }
  const send = async (/** @type {Record<string, string>} */ values) => {
    const body = { tenant: values.tenant, destination: values.destination.trim() }
    const { accepted, answer } = await ask('/destinations/test', { method: 'POST', body, timeoutMs: TEST_TIMEOUT_MS })
    if (accepted) return
    reload()
    throw new Refused(0, answer)
  }
  tenant.addEventListener('change', suggest)
  suggest()
  dialog('Test a destination', [element('p', {}, 'Finality sends a message that is marked as a test.'), tenant, destination, hint], 'Send test', send, reload, WAITING)
}

/**
 * What the buttons do, for `run`.
 * @param {() => unknown} reload
 */
export const receiverActions = (reload) => ({
  test: (/** @type {HTMLElement} */ pressed) => testReceiver(dataOf(pressed), reload),
  testAllowed: (/** @type {HTMLElement} */ pressed) => testAllowed(dataOf(pressed), reload),
})
