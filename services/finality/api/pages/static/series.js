// One series: its latest result, members, schedule, requirements, alerts, runs, calendar, charts and actions.

import { COLUMNS, memberGrid } from './series/member_grid.js'
import { placesAmong } from './series/places.js'
import { alertActions, alertList, byImpact, isAbout, isOperator, silenceButton, silencesPath } from './shared/alerts.js'
import { ask, askAll, contractPath, pathOf, query, Refused } from './shared/api.js'
import { calendar, chart, strip } from './shared/charts.js'
import { destinationActions, destinationPart, forgetDestinations, loadDestinations } from './shared/destinations.js'
import { element, facts, heading, notice, section, users } from './shared/elements.js'
import { HOST_LABELS, hostOf, runTable } from './shared/job_rows.js'
import { contractOf, monitorActions, monitorOffer, monitorPart, splitOffer } from './shared/monitor.js'
import { paceOf } from './shared/pace.js'
import { prefixed } from './shared/prefix.js'
import { actionList, result } from './shared/result.js'
import { dependencyPart, riskPart } from './shared/risks.js'
import { run } from './shared/run.js'
import { scheduleSentence } from './shared/schedule_words.js'
import { excuseActions, excuseButton, seriesActions, settingsCard, stateNotice, successorNotice } from './shared/series_controls.js'
import { isProblem, legend, seriesBadge, statusRun } from './shared/states.js'
import { tenantAfter } from './shared/tenants.js'
import { forgetTerms, loadTerms } from './shared/terms.js'
import { minute, percent, plural, relative, seconds, zoneName } from './shared/words.js'

const CHARTED = 60 // runs
const MAX_RUNS = 500 // for the grid of members
const LISTED = 15
const METRICS = 8 // charts
const UNCHARTED = /_at$|^finality\.|^exit_code$/ // Points in time and codes make no useful chart.
const CHILDREN = 100

const asked = new URLSearchParams(location.search)
const [tenant, name] = [asked.get('tenant') || 'default', asked.get('name') ?? '']
const ownScope = { tenant, series: name }
let current
if (!name) location.replace(prefixed('/'))
heading(name, 'Series: a recurring job')

const note = (...parts) => element('span', { class: 'place' }, parts)

function figures({ series }, terms) {
  const { last_run: last, next_expected: next, runs } = series
  const pace = paceOf(runs)
  return facts([
    ['Status', seriesBadge(series), note(last.state === 'missed' ? 'Expected ' : 'Last run ', relative(last.time))],
    ['Success rate', series.success_rate === null ? 'No result yet' : percent(series.success_rate), element('span', { class: 'place' }, strip(runs))],
    ['Typical duration', series.typical_duration_s === null ? 'Unknown' : seconds(series.typical_duration_s), note(pace?.isSlower ? element('strong', { class: 'slower' }, pace.text) : pace?.text ?? 'Too few runs for a trend')],
    series.paused || series.retired ? ['Next run', 'None expected'] : ['Next run', next ? relative(next) : 'Unknown', note(next ? `${minute(next)}${series.next_basis === 'estimate' ? ', estimated' : ''}` : 'No schedule in its contract')],
    ['Contract', contractOf(series) ? [element('a', { href: contractPath(tenant, contractOf(series)) }, users(contractOf(series))), terms?.schedule ? note(users(terms.schedule)) : null] : ['None', note('Runs only have to succeed')]],
  ], 'figures-row card')
}

/** A series without a contract is silenced alone. A contract's alerts usually cover all of its series. */
function alertPart({ detail: { series }, alerts, silences, session }) {
  if (alerts instanceof Refused) return section('alerts', 'Alerts', notice('Job alerts are unavailable', alerts.detail))
  const last = statusRun(series)
  const isAffected = isProblem(last.state) || series.runs.some((one) => isProblem(one.state))
  const own = alerts.filter((alert) => isAbout(alert, last) && (alert.series || isAffected || ['PROBE', 'AT_RISK', 'BUDGET'].includes(alert.cause)))
  const scope = { tenant, contract: last.contract, series: last.contract === 'default' ? name : '' }
  return section('alerts', 'Alerts', alertList(own.sort(byImpact), silences instanceof Refused ? [] : silences, session) ??
    element('ul', { class: 'alerts card' }, element('li', {}, element('div', {}, 'No alert is open.'), isOperator(session) ? silenceButton(scope) : null)))
}

function charts({ days, zone: used, limits }, jobs) {
  const runs = jobs.toReversed()
  const limited = limits.filter((limit) => limit.item.startsWith('metrics.')).map((limit) => limit.item.slice('metrics.'.length))
  const metrics = [...new Set([...limited, ...jobs.flatMap((job) => Object.keys(job.metrics)).filter((metric) => !UNCHARTED.test(metric))])]
  const times = limits.filter((limit) => !limit.item.startsWith('metrics.'))
    .map(({ item, value }) => ({ value, label: `${item === 'deadline' ? 'Deadline' : 'Limit'} ${seconds(value)}` }))
  const metricChart = (metric) => chart(users(metric), runs, (job) => (Object.hasOwn(job.metrics, metric) ? Number(job.metrics[metric]) : null),
    limits.filter((limit) => limit.item === `metrics.${metric}`).map(({ value, text }) => ({ value, label: `Required ${text}` })))
  return section('history', 'History',
    element('div', { class: 'near' }, calendar(days, used), chart('Duration', runs, (job) => job.duration_s, times, true), metrics.slice(0, METRICS).map(metricChart)),
    element('div', { class: 'below' }, legend(), element('p', { class: 'note' }, `Charts show the last ${plural(runs.length, 'run')}`,
      metrics.length > METRICS ? `, and ${METRICS} of ${metrics.length} metrics.` : '.')))
}

/** Lists a missed slot and its late run as one run. If the slot is the one that counts, `late` has the run's key. */
function onePerRun(jobs, merged) {
  const listed = new Set(jobs.map((job) => job.key))
  const partners = new Map(Object.entries(merged).filter(([, counted]) => listed.has(counted)))
  const lateRuns = new Map([...partners].map(([other, counted]) => [counted, other]))
  return jobs.filter((job) => !partners.has(job.key)).map((job) => (job.state === 'missed' ? { ...job, late: lateRuns.get(job.key) } : job))
}

/** A series has the labels of its latest run, whose host is only one of several. */
function withoutOneHost(series, jobs) {
  if (new Set(jobs.map(hostOf).filter(Boolean)).size < 2) return series
  const isKept = ([label]) => !HOST_LABELS.includes(label) || series.overridden.includes(`labels.${label}`)
  return { ...series, labels: Object.fromEntries(Object.entries(series.labels).filter(isKept)) }
}

function draw(data) {
  const { detail, jobs } = data
  const last = statusRun(detail.series)
  const runs = onePerRun(jobs, detail.merged)
  const places = placesAmong(detail.members, jobs)
  const buttons = [element('a', { class: 'button', href: pathOf(last.key) }, 'View this run'), excuseButton(last, data.session)]
  const summary = element('p', { class: 'note' }, minute(last.time), places.placeOf(last) ? [' on ', users(places.placeOf(last))] : null)
  heading(name, ['Series: a recurring job', tenantAfter(' of tenant ', tenant)])
  return [
    element('div', {}, stateNotice(detail.series) ?? successorNotice(tenant, detail.successor)),
    figures(detail, data.terms),
    isProblem(last.state) ? section('latest', detail.series.status_run ? 'Run that needs attention' : 'Latest run', result(last, data.children, { summary, buttons })) : null,
    element('div', {}, monitorOffer(detail.series, data.session), splitOffer(detail.series, data.terms, data.session)),
    memberGrid(detail, runs, places),
    element('div', { class: 'halves' }, monitorPart(detail.series, data.terms, data.session, scheduleSentence(data.terms?.schedule)),
      section('details', 'Owner and settings', settingsCard(withoutOneHost(detail.series, jobs), data.session))),
    riskPart(data.risks),
    alertPart(data),
    section('runs', 'Runs', runTable('Newest first', runs.slice(0, LISTED), places.head, places.placeOf),
      element('p', {}, element('a', { href: `/jobs${query({ tenant, series: name })}` }, 'Search and export all runs'))),
    charts(detail, jobs.slice(0, CHARTED)),
    dependencyPart(tenant, name, data.graph),
    destinationPart(ownScope, data.destinations, data.session),
    detail.actions.length ? section('actions', 'Actions', actionList(detail.actions)) : null,
  ]
}

const runsPath = (limit) => `/jobs${query({ tenant, series: name, order: 'time', limit })}`

/** The grid of a series with many members needs more runs than the charts do. */
async function enoughRuns({ members }, { jobs, next }) {
  const names = new Set(jobs.map(placesAmong(members, jobs).memberOf))
  const wanted = Math.min(COLUMNS * Math.max(members.length, names.size), MAX_RUNS)
  return next && wanted > jobs.length ? (await ask(runsPath(wanted))).jobs : jobs
}

async function load() {
  const [detail, runs, alerts, session, risks, graph] = await askAll(`/series/detail${query({ tenant, name, zone: zoneName() })}`,
    runsPath(CHARTED), '/job-alerts', '/session',
    `/at-risk${query({ tenant, series: name })}`, `/series/dependencies${query({ tenant, name })}`)
  for (const part of [detail, runs]) if (part instanceof Refused) throw part
  const last = statusRun(detail.series)
  const childPaths = isProblem(last.state) ? [`/jobs${query({ parent: last.key, order: 'time', limit: CHILDREN })}`] : []
  const contract = contractOf(detail.series)
  const [[silences, family], destinations, terms, jobs] = await Promise.all([askAll(silencesPath(last), ...childPaths), loadDestinations(ownScope),
    contract ? loadTerms({ ...ownScope, contract }) : null, enoughRuns(detail, runs)])
  current = detail.series
  return { detail, jobs, children: family?.jobs ?? [], alerts, silences, session, risks, graph, destinations, terms }
}

const reload = () => page.reload()
const monitored = () => {
  forgetDestinations()
  forgetTerms()
  reload()
}
const page = run({ load, draw, concerns: (job) => job.tenant === tenant && job.group === name, actions: { ...alertActions(reload), ...excuseActions(reload), ...monitorActions(monitored), ...destinationActions(ownScope, reload), ...seriesActions(() => current, reload) } })
