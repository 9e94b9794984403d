// The receivers, the summaries and the tokens of the user's tenants.

import { receiverActions, receiverPart } from './settings/receivers.js'
import { loadSummaries, summaryActions, summaryPart } from './settings/summaries.js'
import { perform } from './shared/action.js'
import { button, dataOf, isOperator } from './shared/alerts.js'
import { ask, Refused, query } from './shared/api.js'
import { dialog, field, plainDialog } from './shared/dialog.js'
import { element, notice, section, table, users } from './shared/elements.js'
import { run } from './shared/run.js'
import { loadTenants } from './shared/tenant_choice.js'
import { count, minute, plural, relative } from './shared/words.js'

const ROLES = { reader: 'views runs', producer: 'only sends events', operator: 'also makes changes', admin: 'also manages tokens' }
const LIFETIMES = [1, 7, 30, 90, 365] // days
const STATUS_TIMEOUT_MS = 5000

const place = (...parts) => element('span', { class: 'place' }, parts)
const empty = (...parts) => element('p', { class: 'card' }, parts)
const tenantList = (tenants) => (tenants.includes('*') ? 'All tenants' : users(tenants.join(', ')))
const scopeOf = (tenants) => (tenants.includes('*') ? 'all tenants' : [tenants.length > 1 ? 'the tenants ' : 'the tenant ', users(tenants.join(', '))])

function tokenPart({ session, tokens }) {
  if (!tokens) return empty('Only administrators can see and create tokens.')
  const isOwn = (token) => token.name === session.name && String(token.tenants) === String(session.tenants ?? '*')
  const row = (token) => [token.id, [
    [element('strong', {}, users(token.name)), isOwn(token) ? element('span', { class: 'tag' }, 'You') : null, place(element('code', {}, token.id))],
    token.role, tenantList(token.tenants), relative(token.created), token.ends ? relative(token.ends) : 'Never', token.used ? relative(token.used) : 'Never',
    button('revoke', 'Revoke…', { id: token.id, name: token.name, isOwn: isOwn(token) })], '']
  return [
    element('p', { class: 'beside' }, button('create', 'New token…', { tenants: session.tenants, latest: tokens.latest_expiry, anonymous: tokens.anonymous_series })),
    tokens.tokens.length ? table(`${plural(tokens.tokens.length, 'token')}. The last use is accurate to an hour.`, ['Name', 'Role', 'Tenants', 'Created', 'Expires', 'Last used', 'Action'], tokens.tokens.map(row))
      : empty('No token exists yet.'),
  ]
}

function copyable(id, token, label) {
  const text = element('code', { id }, token)
  const copy = element('button', { type: 'button' }, label)
  copy.addEventListener('click', () => perform(copy, async () => {
    getSelection().selectAllChildren(text)
    const isCopied = await navigator.clipboard?.writeText(token).then(() => true, () => false)
    return isCopied ? 'Copied.' : 'The token is selected. Copy it with your keyboard.'
  }))
  return [element('pre', {}, text), element('div', { class: 'buttons' }, copy)]
}

/** The texts exist only in this dialog, which leaves the page when it closes. */
function showToken({ name, token, ends, job_token: jobToken, role, tenants }) {
  const shown = plainDialog(['Token ', users(name), ' was created'], [
    element('p', { id: 'token-scope' }, `It has the role ${role} for `, element('strong', {}, scopeOf(tenants)), '.'),
    element('p', {}, 'Save it now, because it will not be shown again. ', ends ? `It expires at ${minute(ends)}.` : 'It does not expire.'),
    copyable('new-token', token, 'Copy'),
    jobToken ? [element('h3', {}, 'The token for your jobs'),
      element('p', {}, 'Save this one too. Set it as ', element('code', {}, 'FINALITY_TOKEN'), ', or add ', element('code', {}, '-u :TOKEN'), ' to each curl command. It is for all tenants, and does not expire.'),
      copyable('job-token', jobToken, 'Copy the jobs’ token')] : null,
  ], { close: 'Done' })
  shown.addEventListener('close', () => page.reload())
}

/** What the first token will cut off, and the offer of a token for those series. */
const firstTokenPart = (series) => [
  notice('The first token ends anonymous access permanently', 'create one for yourself, and sign in with it. Reports without a token are rejected from then on.'),
  series.length ? [
    element('p', { id: 'anonymous-title' }, `${count(series.length)} series ${series.length === 1 ? 'reports' : 'report'} without a token:`),
    element('ul', { id: 'anonymous-series', tabindex: '0', 'aria-labelledby': 'anonymous-title' }, series.map(({ tenant, name }) =>
      element('li', {}, users(name), tenant === 'default' ? null : [' ', element('span', { class: 'tag' }, users(tenant))]))),
    element('label', { class: 'flag' }, element('input', { type: 'checkbox', name: 'jobs', checked: true }), 'Also create a producer token for these jobs, for all tenants'),
  ] : null,
]

/** The first token must be able to manage the whole site. Any other starts with the narrowest scope. */
const tenantField = (known, isFirst) => [
  field('tenants', 'Tenants, separated by commas, or * for all', 'input', { required: true, value: isFirst ? '*' : known.length === 1 ? known[0] : null, autocomplete: 'off' }),
  element('p', { class: 'note hint' }, 'In use: ', users(known.join(', '))),
]

async function create(pressed) {
  const { tenants, latest, anonymous } = dataOf(pressed)
  const known = tenants ?? await loadTenants()
  const isFirst = Boolean(anonymous)
  const lifetimes = LIFETIMES.filter((days) => !latest || Date.now() + days * 86_400_000 < Date.parse(latest))
  const chosen = (values) => (tenants ? tenants.filter((_, at) => values[`tenant-${at}`]) : values.tenants.split(',').map((name) => name.trim()).filter(Boolean))
  const send = async (values) => {
    const body = { name: values.name.trim(), role: values.role, tenants: chosen(values), expires: values.expires, with_job_token: values.jobs && true }
    return { ...body, ...await ask('/tokens', { method: 'POST', body }) }
  }
  dialog('New token', [
    isFirst ? firstTokenPart(anonymous) : null,
    field('name', 'Name', 'input', { required: true, maxlength: 100, autocomplete: 'off' }),
    field('role', 'Role', 'select', {}, Object.entries(ROLES).map(([value, text]) => element('option', { value, selected: isFirst && value === 'admin' }, `${value}: ${text}`))),
    tenants ? element('fieldset', {}, element('legend', {}, 'Tenants'), tenants.map((name, at) =>
      element('label', { class: 'flag' }, element('input', { type: 'checkbox', name: `tenant-${at}`, checked: tenants.length === 1 }), users(name))))
      : tenantField(known, isFirst),
    field('expires', 'Expires', 'select', {}, lifetimes.map((days) => element('option', { value: `${days}d`, selected: days === 90 }, `In ${plural(days, 'day')}`)),
      element('option', { value: '', selected: !lifetimes.includes(90) }, latest ? `${minute(latest)} (your limit)` : 'Never')),
  ], 'Create token', send, showToken)
}

function revoke(pressed) {
  const { id, name, isOwn } = dataOf(pressed)
  dialog(['Revoke ', users(name), '?'], [
    element('p', {}, 'The token and its sessions stop working within seconds. Tokens that were created with it stay valid.'),
    isOwn ? notice('You are signed in with this token', 'you will need another one to sign in again.') : null,
  ], 'Revoke', () => ask(`/tokens${query({ name: id })}`, { method: 'DELETE' }), page.reload)
}

/** The rest of the page is still useful if the site's status cannot be read. */
const systemAlerts = () => ask('/alerts', { timeoutMs: STATUS_TIMEOUT_MS }).catch((error) => (error instanceof Refused && error.status !== 401 ? [] : Promise.reject(error)))

/** Only a user of all tenants gets the text of a system alert. */
function reloadNotice(alerts) {
  const rejected = alerts.find((alert) => alert.name === 'RELOAD_FAILED')
  if (!rejected) return null
  return notice('A change of the configuration was rejected', ['the last good settings still apply, so this page may differ from the file. ',
    rejected.text === rejected.name ? 'An administrator of all tenants can see the reason.' : element('code', {}, users(rejected.text))])
}

async function load() {
  const session = await ask('/session')
  const [tokens, list, summaries, alerts] = await Promise.all([session.role === 'admin' ? ask('/tokens') : null, isOperator(session) ? ask('/receivers') : null, loadSummaries(), systemAlerts()])
  return { session, tokens, summaries, list, alerts, destinations: list?.allowed_destinations }
}

const draw = (data) => [
  element('p', {}, 'You are ', element('strong', {}, users(data.session.name)), `, with the role ${data.session.role} for `, scopeOf(data.session.tenants ?? ['*']), '.'),
  reloadNotice(data.alerts),
  section('receivers', 'Receivers', receiverPart(data.list, data.session)), summaryPart(data), section('tokens', 'Tokens', tokenPart(data)),
]

const page = run({ load, draw, concerns: () => false, actions: { create, revoke, ...receiverActions(() => page.reload()), ...summaryActions(() => page.reload()) } })
