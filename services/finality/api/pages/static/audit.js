// The audit trail of the user's tenants, newest first.

import { ask, contractPath, pathOf, query } from './shared/api.js'
import { element, notice, table, users } from './shared/elements.js'
import { filterForm, selectFilter, textFilter } from './shared/filters.js'
import { run } from './shared/run.js'
import { hasSeveralTenants } from './shared/tenants.js'
import { count, plural, time } from './shared/words.js'

const PAGE = 50
const MAX_ENTRIES = 2000
const FRESH = 60_000 // milliseconds. The server reads the whole trail for each request.
const KINDS = ['acknowledgement', 'alert-closing', 'approval', 'contract', 'excuse', 'gap', 'interface', 'job-closing', 'pause', 'policy', 'quarantine',
  'receiver-test', 'redaction', 'replay', 'rerun', 'rollout', 'series', 'silence', 'source', 'summary']
const ADMIN_KINDS = ['setting', 'token']
const ABOUT_JOBS = ['approval', 'job-closing', 'quarantine', 'redaction', 'rerun']
const PHRASES = {
  'created rerun': 'Requested a rerun of',
  'created approval': 'Decided on an action for',
  'created quarantine': 'Requested the quarantine of',
  'removed quarantine': 'Requested the release of',
  'created job-closing': 'Requested the closing of',
  'created redaction': 'Redacted',
  'removed redaction': 'Undid the redaction of',
  'created pause': 'Paused',
  'removed pause': 'Resumed',
  'created excuse': 'Excused',
  'created replay': 'Replayed',
  'created acknowledgement': 'Acknowledged alert',
  'created alert-closing': 'Closed alert',
  'created receiver-test': 'Tested receiver',
}

const asked = new URLSearchParams(location.search)
const filters = Object.fromEntries(['name', 'by', 'kind', 'tenant', 'since'].map((name) => [name, asked.get(name) ?? '']))
const limit = Math.min(Math.max(Number.parseInt(asked.get('limit'), 10) || PAGE, 1), MAX_ENTRIES)

function subject({ kind, action, tenant, name }) {
  const isJob = ABOUT_JOBS.includes(kind) && name.includes('/')
  const href = isJob ? pathOf(`${tenant}/${name}`) : kind === 'contract' && action !== 'removed' ? contractPath(tenant, name) : null
  return element(href ? 'a' : 'strong', { href }, users(name))
}

function fields({ differences, more, action }) {
  const lines = differences.map((row) => element('li', {}, element('code', {}, users(row.path)), ': ',
    action === 'changed' ? [users(row.old || '(none)'), ' → ', users(row.new || '(none)')] : users(row.new || row.old || '(none)')))
  const list = element('ul', { class: 'differences' }, lines, more ? element('li', {}, `and ${count(more)} more`) : null)
  return lines.length > 3 ? element('details', {}, element('summary', {}, plural(lines.length + more, 'field')), list) : list
}

const changeRow = (change) => [change.id, [
  [PHRASES[`${change.action} ${change.kind}`] ?? `${change.action[0].toUpperCase()}${change.action.slice(1)} ${change.kind}`, ' ', subject(change),
    change.comment ? element('span', { class: 'place' }, users(change.comment)) : null, fields(change)],
  [users(change.by || 'Unknown'), change.verified === false ? [' ', element('span', { class: 'tag' }, 'Unverified')] : null],
  ...(hasSeveralTenants() ? [change.tenant ? users(change.tenant) : 'All tenants'] : []), time(new Date(change.at).toJSON()),
]]

function tenantFilter({ tenants }) {
  if (!hasSeveralTenants() && !filters.tenant) return null
  return tenants ? selectFilter('tenant', tenants, filters.tenant) : textFilter('tenant', 'Tenant', filters.tenant)
}

const toolbar = (session) => element('div', { class: 'toolbar', 'data-key': 'toolbar', 'data-state': '' }, filterForm('/audit', { since: filters.since },
  textFilter('name', 'Exact name or key', filters.name), textFilter('by', 'User', filters.by),
  selectFilter('kind', session.role === 'admin' ? [...KINDS, ...ADMIN_KINDS] : KINDS, filters.kind),
  tenantFilter(session)))

function listPart({ changes, total }) {
  if (!total) {
    const text = Object.values(filters).some(Boolean) ? 'No change matches this filter.' : 'No change has been recorded yet.'
    return element('div', { class: 'empty card' }, element('p', {}, element('strong', {}, text)))
  }
  const further = limit < MAX_ENTRIES ? element('a', { href: `/audit${query({ ...filters, limit: Math.min(limit * 4, MAX_ENTRIES) })}` }, 'Show older changes')
    : ['To see older changes, narrow the filter or run ', element('code', {}, 'finality audit'), '.']
  return [
    table(`${total > limit ? `The latest ${count(limit)} of ` : ''}${plural(total, 'change')}`, ['Change', 'User', ...(hasSeveralTenants() ? ['Tenant'] : []), '#Time'], changes.map(changeRow), 'cards audit'),
    total > limit ? element('p', {}, further) : null,
    changes.some((change) => change.verified === false) ? element('p', { class: 'note' }, 'An unverified name was given without a token, for example by a command with direct access to Kafka.') : null,
  ]
}

const draw = ({ trail, session }) => [
  trail.unreachable.map((site) => notice(`Site ${site} does not respond`, 'changes that only it has stored are missing.')),
  toolbar(session), listPart(trail),
]

let loaded = null
async function load() {
  const session = await ask('/session')
  const visitor = JSON.stringify(session)
  if (loaded?.visitor !== visitor || Date.now() - loaded.at > FRESH) {
    loaded = { visitor, at: Date.now(), trail: await ask('/operations/audit', { method: 'POST', body: { ...filters, limit } }) }
  }
  return { trail: loaded.trail, session }
}

run({ load, draw, concerns: () => false })
