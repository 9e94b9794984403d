// What jobs owe: each contract that rules, in words and as it was given.

import { ask, query } from './api.js'
import { element, facts, section, users } from './elements.js'
import { run } from './run.js'
import { count } from './words.js'

const listed = (pairs) => Object.entries(pairs).map(([name, value], at) => [at ? ', ' : '', element('code', {}, users(name)), ' ', users(value)])

/** The selector's members and labels as one list. */
function selects({ labels, ...rest } = {}) {
  const all = { ...rest, ...labels }
  return Object.keys(all).length ? listed(all) : 'every job of the tenant'
}

function owes({ targetState = {}, limits = {}, deadline, predicates = [] }) {
  const { phase = 'SUCCEEDED', metrics = {} } = targetState
  return element('ul', { class: 'lacks' },
    element('li', {}, 'ends ', element('strong', {}, users(phase)), deadline ? ` within ${deadline}` : ''),
    Object.entries(metrics).map(([name, owed]) => element('li', {}, listed({ [name]: owed }))),
    Object.entries(limits).map(([name, most]) => element('li', {}, listed({ [name]: `at most ${most}` }))),
    predicates.map((one) => element('li', {}, element('code', {}, users(one.name)), ': ', element('code', {}, users(one.cel)))))
}

function contract(row) {
  const spec = row.document.spec ?? {}
  return element('article', { 'data-key': `${row.tenant}/${row.name}`, id: encodeURIComponent(row.name) },
    element('h2', {}, users(row.name), element('span', { class: 'place' }, ' of ', users(row.tenant))),
    facts([
      ['Its jobs owe', owes(spec)],
      ['For', selects(spec.selector)],
      ['Version', element('code', {}, row.version), `, ${count(row.number)} in order`],
    ]),
    element('p', {}, element('a', { href: `/jobs${query({ tenant: row.tenant, contract: row.name })}` }, 'Its jobs')),
    element('details', {}, element('summary', {}, 'The whole document'), element('pre', { tabindex: '0' }, element('code', {}, JSON.stringify(row.document, null, 2)))))
}

run({
  load: () => ask('/contracts'),
  draw: (rows) => (rows.length
    ? [rows.map(contract), element('p', { class: 'note' }, 'Jobs that none of these selects owe SUCCEEDED; lists name that contract ', element('code', {}, 'default'), '.')]
    : element('div', { class: 'empty' }, element('p', {}, element('strong', {}, 'No contract rules yet.')),
      element('p', {}, 'Every job owes SUCCEEDED. Say more with ', element('code', {}, 'finality contracts apply'), '.'))),
  concerns: () => false,
})
