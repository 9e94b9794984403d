// The list of runs, with a search box, filters that are stored in the URL, and cursor pagination.

import { ask, PROVISIONAL, query } from './shared/api.js'
import { element, users } from './shared/elements.js'
import { jobTable } from './shared/job_rows.js'
import { prefixed } from './shared/prefix.js'
import { splitLabels } from './shared/profile.js'
import { run } from './shared/run.js'
import { STATES } from './shared/states.js'
import { tenantField } from './shared/tenants.js'
import { count, isUtc, minute, plural, wallTime } from './shared/words.js'

/** A cause's condition in words. The API reports one that is not valid. */
function conditionText(json) {
  try {
    const { since, until, ...values } = JSON.parse(json)
    const parts = Object.entries(values).map(([name, value]) => `${name.replace(/^labels\./, '')}=${value}`)
    return [...parts, since && `from ${minute(since)}`, until && `until ${minute(until)}`].filter(Boolean).join(', ')
  } catch {
    return json
  }
}

/** The filters that only links set, each with the words that describe its value. */
const LINKED = {
  outcome: (outcome) => (outcome === 'OPEN' ? 'Only runs without an outcome' : ['Only runs with the outcome ', users(outcome)]),
  counted: (counted) => `Only the runs that the contract’s objective counts as ${counted === 'met' ? 'met' : 'not met'}`,
  cause: (when) => ['Only the problems that the page Causes counts for ', users(conditionText(when))],
}
const FILTERS = ['text', 'result', 'unmet', 'owing', 'series', 'ungrouped', 'label', 'tenant', 'source', 'contract', 'since', 'until', ...Object.keys(LINKED)]
const RESULTS = [['', 'Any'], ...Object.entries(STATES).map(([state, [word]]) => [state, word])]
const TIMES = ['since', 'until']

const asked = new URLSearchParams(location.search)
const cursor = asked.get('cursor') ?? ''
const filters = Object.fromEntries(FILTERS.map((name) => [name, asked.get(name) ?? '']))
filters.label = asked.getAll('label').filter(Boolean)
const some = Object.values(filters).some((value) => value.length)
const search = { ...filters, details: filters.text ? true : '', order: 'time', ...PROVISIONAL } // for the list and its exports

function field(name, label, attributes = {}) {
  const value = TIMES.includes(name) ? wallTime(filters[name]).slice(0, 16) : filters[name]
  return element('p', { class: 'field', ...(name === 'tenant' && tenantField(value)) },
    element('label', { for: name }, label),
    element('input', { id: name, name, value, autocomplete: 'off', spellcheck: 'false', ...attributes }))
}

function choice(name, label, options) {
  return element('p', { class: 'field' },
    element('label', { for: name }, label),
    element('select', { id: name, name }, options.map(([value, text]) =>
      element('option', { value, selected: filters[name] === value }, text))))
}

const labelField = (value, at) => field(at ? `label-${at}` : 'label', at ? 'And label' : 'Label', { name: 'label', value, placeholder: 'name=value', pattern: '.*=.*' })

const flag = (name, label) => element('label', { class: 'flag' }, element('input', { type: 'checkbox', name, value: 'true', checked: filters[name] === 'true' }), label)

const linkedFilters = () => Object.entries(LINKED).filter(([name]) => filters[name]).map(([name, describe]) =>
  element('p', { class: 'linked-filter' }, element('input', { type: 'hidden', name, value: filters[name] }), describe(filters[name]), '. ',
    element('a', { href: `/jobs${query({ ...filters, [name]: '' })}` }, 'Remove this filter')))

/** A label or a time that the user has not changed stays as it is, because a link can be more exact than its field. */
function submitted(form) {
  const data = new FormData(form)
  const values = Object.fromEntries([...data].map(([name, value]) => [name, value.trim()]))
  values.label = data.getAll('label').flatMap((text) => (filters.label.includes(text) ? text : splitLabels(text)))
  for (const name of TIMES.filter((one) => values[one])) {
    const isChanged = values[name] !== form.elements[name].defaultValue
    values[name] = isChanged ? new Date(values[name] + (isUtc() ? 'Z' : '')).toISOString().replace('.000', '') : filters[name]
  }
  return values
}

function form() {
  const more = [
    choice('result', 'Result', RESULTS), field('series', 'Series'),
    (filters.label.length ? filters.label : ['']).map(labelField),
    field('contract', 'Contract'), field('tenant', 'Tenant'), field('source', 'Source'),
    field('since', 'Ended since', { type: 'datetime-local' }), field('until', 'Ended until', { type: 'datetime-local' }),
  ]
  const opened = !filters.cause && !filters.counted && FILTERS.slice(1).some((name) => filters[name].length && !LINKED[name])
  const made = element('form', { class: 'search', role: 'search', action: '/jobs' },
    element('p', { class: 'field box' },
      element('label', { for: 'text' }, 'Search by name, details, label or ID'),
      element('input', { id: 'text', name: 'text', type: 'search', value: filters.text, autocomplete: 'off', spellcheck: 'false' }),
      element('button', { type: 'submit' }, 'Search')),
    element('details', { open: opened }, element('summary', {}, 'Filters'), element('div', { class: 'fields' }, more),
      element('p', { class: 'flags' }, flag('unmet', 'Only problems'), flag('owing', 'Only overdue runs'), flag('ungrouped', 'Only runs without a series'))),
    linkedFilters(),
    some ? element('p', {}, element('a', { href: '/jobs' }, 'Clear all filters')) : null)
  made.addEventListener('submit', (event) => {
    event.preventDefault()
    location.assign(prefixed(`/jobs${query(submitted(made))}`))
  })
  return made
}

/** The one filter that most visits need. It keeps the others. */
const shortcuts = () => element('nav', { class: 'choices', 'aria-label': 'Filter by result' }, [['', 'All runs'], ['true', 'Problems']].map(([unmet, text]) =>
  element('a', { href: `/jobs${query({ ...filters, unmet })}`, 'aria-current': filters.unmet === unmet ? 'true' : null }, text)))

function caption({ jobs, next, total, is_total_exact: isExact }) {
  const shown = plural(jobs.length, cursor ? 'older run' : 'run')
  const isWhole = total === undefined || (isExact && !cursor && !next)
  return `${shown}${isWhole ? '' : ` of ${isExact ? '' : 'at least '}${count(total)}`}, newest first`
}

function draw(list) {
  const { jobs, next } = list
  const exports = element('p', { id: 'exports', class: 'exports' }, 'Export all matching runs as ',
    element('a', { href: `/api/v1/jobs.csv${query(search)}`, download: 'jobs.csv' }, 'CSV'), ' or ',
    element('a', { href: `/api/v1/jobs.ndjson${query(search)}`, download: 'jobs.ndjson' }, 'NDJSON'))
  if (!jobs.length) {
    return element('div', { class: 'empty card' }, element('p', {}, element('strong', {}, some ? 'No run matches.' : cursor ? 'No older runs.' : 'No job has reported yet.')),
      element('p', {}, some
        ? ['Try a shorter search text or fewer filters.', list.is_total_exact === false ? ' Only the details of the newest problems were searched.' : null]
        : cursor ? element('a', { href: `/jobs${query(filters)}` }, 'Show the newest runs') : element('a', { href: '/' }, 'See how to send your first event')))
  }
  return [
    jobTable(caption(list), jobs),
    element('nav', { class: 'turn', 'aria-label': 'More runs' },
      cursor ? element('a', { href: `/jobs${query(filters)}` }, 'Newest') : null,
      next ? element('a', { href: `/jobs${query({ ...filters, cursor: next })}`, rel: 'next' }, 'Older') : element('span', { class: 'note' }, 'There are no more runs.')),
    exports,
  ]
}

document.getElementById('content').before(form(), shortcuts())
run({ load: () => ask(`/jobs${query({ ...search, cursor, total: true })}`), draw, holds: true })
