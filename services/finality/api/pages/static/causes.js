// What the runs that missed their contract have in common: their errors, ranked causes, a heat map, and the drift patterns.

import { ask, partsOf, pathOf, query } from './shared/api.js'
import { element, notice, section, table, users } from './shared/elements.js'
import { heatMap } from './shared/heat_map.js'
import { run } from './shared/run.js'
import { hasSeveralTenants, tenantField } from './shared/tenants.js'
import { count, minute, plural, time, timeOfDay } from './shared/words.js'
import { writeErrorMap } from './nodes/write_errors.js'

const LABEL = 'labels.'
const DAY = 86_400_000
const KEPT = 60_000 // An analysis is expensive, so the page repeats it only once a minute.
const RANGES = [['1', 'Last 24 hours'], ['7', 'Last 7 days'], ['30', 'Last 30 days'], ['all', 'All runs']]
const SCOPE = [['contract', 'Contract'], ['series', 'Series'], ['tenant', 'Tenant']]
const PATTERNS = {
  'late delivery': 'Late or out-of-order delivery',
  'concurrent writers': 'Concurrent writers',
  'change race': 'Race with a change',
  'scheduling drift': 'Scheduling drift',
  'job failure': 'Job failure',
  unknown: 'Unknown',
}

const asked = new URLSearchParams(location.search)
const days = RANGES.some(([value]) => value === asked.get('days')) ? asked.get('days') : '7'
const scope = Object.fromEntries(SCOPE.map(([name]) => [name, asked.get(name) ?? '']))
const by = asked.get('by') ?? ''
let last = null

const here = (changes) => `/causes${query({ days, ...scope, by, ...changes })}`
const rate = (share) => `${(100 * share).toFixed(share < 0.1 ? 1 : 0)}%`
const runLinks = (keys) => keys.slice(0, 3).map((key, at) => [at ? ', ' : '', element('a', { href: pathOf(key) }, users(partsOf(key).id))])

/** The list of the problems that the analysis counts for a condition. */
const jobsPath = (since, when) => `/jobs${query({ ...scope, since, cause: JSON.stringify(when) })}`

const share = (part) => element('span', { class: 'share' },
  element('svg', { viewBox: '0 0 100 10', preserveAspectRatio: 'none', 'aria-hidden': 'true' },
    element('rect', { class: 'whole', width: 100, height: 10 }), element('rect', { class: 'worse', width: 100 * part, height: 10 })), rate(part))

function form() {
  const field = (name, label, control) => element('p', { class: 'field', ...(name === 'tenant' && tenantField(scope.tenant)) }, element('label', { for: name }, label), control)
  return element('form', { class: 'search scope', action: '/causes' }, element('div', { class: 'fields' },
    field('days', 'Ended in', element('select', { id: 'days', name: 'days' }, RANGES.map(([value, text]) => element('option', { value, selected: value === days }, text)))),
    SCOPE.map(([name, label]) => field(name, label, element('input', { id: name, name, value: scope[name], autocomplete: 'off', spellcheck: 'false' }))),
    element('p', { class: 'field' }, element('button', { type: 'submit' }, 'Analyse'))))
}

/** The API's text has a time window in UTC and to the second. The page shows it in the reader's zone. */
const causeText = ({ text, when }) => users(when.since ? text.replace(/between \S+ and \S+$/, `between ${minute(when.since)} and ${minute(when.until)}`) : text)

function ranked(report, since) {
  const rows = report.causes.map((cause) => [cause.text, [
    [element('a', { href: jobsPath(since, cause.when) }, causeText(cause)), element('span', { class: 'place' }, 'Examples: ', runLinks(cause.examples))],
    share(cause.share), `${count(cause.missed)} of ${count(cause.jobs)}`, rate(cause.miss_rate), rate(cause.miss_rate_without),
    `${count(Math.round(10 * cause.risk_ratio) / 10)}×`, time(cause.began),
  ]])
  return section('causes', 'Ranked causes', table(
    `These are associations, not proof of cause. Problems that match no cause: ${count(report.unexplained)}.`,
    ['Cause', 'Share of problems', '#Problems', '#Rate with it', '#Rate without it', '#Times as likely', 'Began'], rows))
}

function map(report, since) {
  const heat = report.heat_map
  if (!heat) return null
  const links = [...new Set([...report.labels, heat.label])].toSorted().map((name) =>
    element('a', { href: `${here({ by: name })}#heat`, 'aria-current': name === heat.label ? 'true' : null }, users(name)))
  return section('heat', 'Problems by label and time', element('div', { class: 'card' },
    element('nav', { class: 'choices', 'aria-label': 'Label of the heat map' }, links),
    heatMap(heat, (value, first, end) => jobsPath(since, { [LABEL + heat.label]: value, since: first, until: end }))))
}

const patterns = (report) => section('patterns', 'Kinds of problem', table('Each problem belongs to one kind.', ['Kind', 'Share of problems', '#Problems', 'Evidence'],
  report.patterns.map((one) => [one.pattern, [
    [PATTERNS[one.pattern] ?? one.pattern, element('span', { class: 'place' }, 'Examples: ', runLinks(one.examples))], share(one.share), count(one.missed),
    element('ul', { class: 'lacks' }, one.evidence.map((group) => element('li', {}, users(group.text), ` (${count(group.missed)})`))),
  ]])))

const groups = (name, title, head, rows) => (rows.length
  ? section(name, title, table('The most frequent first', [head, 'Share of problems', '#Problems'], rows.map((one) => [`${name} ${one.text}`, [users(one.text), share(one.share), count(one.missed)]]), 'figures'))
  : null)

const rounded = (part) => `${Math.round(100 * part)}%`

/** A period only says when the problems happened, so it is never called their cause. */
function topCause({ when: { since, until, ...conditions }, share: part }) {
  const what = Object.entries(conditions).map(([name, value]) => (name.startsWith(LABEL) ? `${name.slice(LABEL.length)}=${value}` : `${name} "${value}"`)).join(' and ')
  const period = !since ? '' : minute(since) === minute(until) ? `at ${minute(since)}` : `between ${minute(since)} and ${minute(until)}`
  return what ? `The top cause is ${`${what} ${period}`.trim()}, which ${rounded(part)} of the problems have in common.` : `${rounded(part)} of the problems happened ${period}.`
}

function summaryOf({ jobs, missed, causes: [top], top_error: error, dependants }) {
  return [
    `${count(missed)} of ${plural(jobs, 'run')} had a problem${missed && !top ? ', with no common cause' : ''}.`,
    top && topCause(top),
    error && `The most frequent error is "${error.text}" (${plural(error.missed, 'run')}).`,
    dependants && `This leaves out ${plural(dependants, 'further problem')} that followed from another run.`,
  ].filter(Boolean).join(' ')
}

const withoutOnlyTenant = (one) => (hasSeveralTenants() ? one : { ...one, text: one.name })

function draw({ report, since, at }) {
  if (!report.jobs) {
    return element('div', { class: 'empty card' }, element('p', {}, element('strong', {}, report.summary)),
      days === 'all' ? null : element('p', {}, element('a', { href: here({ days: 'all' }) }, 'Analyse all runs')))
  }
  return [
    element('p', { class: 'card lead' }, users(summaryOf(report)),
      element('span', { class: 'place' }, 'A problem is a run that failed, timed out, never started or has an unknown result. Analysed at ', timeOfDay(new Date(at).toISOString()), '.')),
    report.truncated ? notice(`Only the newest ${plural(report.jobs, 'run')} were analysed`, 'Their links also list older runs. Choose a shorter range, a contract or a series.') : null,
    element('div', { class: 'near' }, groups('errors', 'Most frequent errors', 'Error', report.errors), groups('by-series', 'Series with the most problems', 'Series', report.series.map(withoutOnlyTenant))),
    report.causes.length ? ranked(report, since) : null,
    report.missed ? [map(report, since), patterns(report)] : null,
    report.write_errors ? section('write-errors', 'Failed writes by node and series', writeErrorMap(report.write_errors)) : null,
  ]
}

async function load() {
  if (!last || Date.now() - last.at > KEPT) {
    const since = days === 'all' ? '' : new Date(60_000 * Math.floor(Date.now() / 60_000) - days * DAY).toISOString().replace('.000', '')
    last = { since, report: await ask(`/causes${query({ ...scope, since, by })}`), at: Date.now() }
  }
  return last
}

document.getElementById('content').before(form())
run({ load, draw, concerns: () => false })
