// The applied contracts, one page at a time.

import { contractEditor } from './contract_editor.js'
import { button, dataOf } from './shared/alerts.js'
import { askAll, contractPath, query, Refused } from './shared/api.js'
import { budget, requirements, rules, selects } from './shared/contract_terms.js'
import { element, table, users } from './shared/elements.js'
import { filterForm, selectFilter, textFilter } from './shared/filters.js'
import { prefixed } from './shared/prefix.js'
import { reportActions, reports } from './shared/report_download.js'
import { changeRollout, consumerCard, rolloutSummary } from './shared/rollouts.js'
import { run } from './shared/run.js'
import { count, none, plural, relative } from './shared/words.js'

const PAGE = 25
const GROUPS = { '': 'All', scheduled: 'With a schedule', objective: 'With an objective', unused: 'Without a run' }

// Links from earlier releases have the contract's name as their fragment.
if (!location.search && !['', '#main'].includes(location.hash)) location.replace(prefixed(`/contracts?text=${location.hash.slice(1)}`))

const asked = new URLSearchParams(location.search)
const filters = Object.fromEntries(['text', 'tenant', 'only'].map((name) => [name, asked.get(name) ?? '']))
const first = Math.max(0, Number.parseInt(asked.get('cursor')) || 0)
const here = (changes) => `/contracts${query({ ...filters, ...changes })}`
const code = (text) => element('code', {}, text)
const place = (...parts) => element('span', { class: 'place' }, parts)

const toolbar = (list) => element('div', { class: 'toolbar', 'data-key': 'toolbar', 'data-state': '' },
  element('nav', { class: 'choices', 'aria-label': 'Filter by kind' }, Object.entries(GROUPS).map(([only, word]) =>
    element('a', { href: here({ only }), 'aria-current': filters.only === only ? 'true' : null }, word, ' ', element('span', {}, count(list.counts[only || 'all']))))),
  filterForm('/contracts', { only: filters.only }, textFilter('text', 'Name, series or owner', filters.text), selectFilter('tenant', list.tenants.length > 1 ? list.tenants : [], filters.tenant)))

function contractRow({ tenant, name, version, document: { spec = {} }, expected, objective, last_selected: last }, showsTenant) {
  const next = expected && (!expected.minded ? element('strong', { class: 'missed' }, 'Not monitored') : expected.next.length ? ['Next run ', relative(expected.next[0])] : null)
  return [`${tenant}/${name}`, [
    [element('a', { href: contractPath(tenant, name) }, element('strong', {}, users(name))), showsTenant ? element('span', { class: 'tag' }, users(tenant)) : null, spec.owner ? place(users(spec.owner)) : null],
    selects(spec.selector), [requirements(spec, 3), budget(objective)], spec.expect ? [rules(spec.expect), place(next)] : null,
    last === null ? none() : last ? relative(last) : 'None yet'], version]
}

function listPart(list) {
  if (!list.contracts.length) {
    return element('div', { class: 'empty card' }, element('p', {}, element('strong', {}, 'No contract matches this filter.')), element('p', {}, element('a', { href: '/contracts' }, 'Show all contracts')))
  }
  const total = list.counts[filters.only || 'all']
  const link = (text, cursor, rel) => element('a', { href: here({ cursor: cursor > 0 ? cursor : '' }), rel }, text)
  return [
    table(`${total > PAGE ? `${count(first + 1)} to ${count(first + list.contracts.length)} of ` : ''}${plural(total, 'contract')}`,
      ['Contract', 'Applies to', 'Requirements', 'Schedule', '#Last run'], list.contracts.map((row) => contractRow(row, list.tenants.length > 1)), 'cards contracts'),
    first || list.next ? element('nav', { class: 'turn', 'aria-label': 'More contracts' }, first ? [link('First page', 0), link('Previous page', first - PAGE, 'prev')] : null,
      list.next ? [link('Next page', list.next, 'next'), link('Last page', PAGE * Math.floor((total - 1) / PAGE))] : null) : null,
  ]
}

function draw({ list, rollouts, session, tenants }) {
  const add = button('add', 'New contract', [filters.tenant, 'default'].find((name) => tenants.includes(name)) ?? tenants[0] ?? 'default')
  if (!list.tenants.length) {
    return element('div', { class: 'empty card' }, element('p', {}, element('strong', {}, 'No contract has been applied yet.')),
      element('p', {}, 'Every job only has to succeed. To require deadlines, schedules or metrics, write a contract here or run ', code('finality contracts apply'), '. The command ',
        code('finality contracts suggest --history 30d'), ' derives contracts from past runs.'), element('p', {}, add), reports({}))
  }
  const showsRollouts = !(rollouts instanceof Refused || first || Object.values(filters).some(Boolean))
  return [element('div', { class: 'below' }, element('p', {}, add), reports({ tenant: filters.tenant })), showsRollouts ? rolloutSummary(rollouts, session) : null,
    toolbar(list), listPart(list), element('p', { class: 'note' }, 'A job that no contract selects only has to succeed. Filters and alerts call this the contract ', code('default'), '.'),
    showsRollouts ? consumerCard(rollouts) : null]
}

async function load() {
  const [list, rollouts, session, tenants] = await askAll(`/contracts/search${query({ ...filters, limit: PAGE, cursor: first || '' })}`, '/rollouts', '/session', '/tenants')
  if (list instanceof Refused) throw list
  return { list, rollouts, session, tenants: tenants instanceof Refused ? list.tenants : tenants }
}

const edit = contractEditor(() => page.reload())
const page = run({ load, draw, concerns: () => false, actions: { rollout: changeRollout(() => page.reload()), add: (pressed) => edit(null, dataOf(pressed)), ...reportActions } })
