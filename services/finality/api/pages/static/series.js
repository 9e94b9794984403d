// One series. It opens with the status, the runs and the charts, and its requirements and settings are folded away.

import { historyParts } from './series/history.js'
import { COLUMNS, memberGrid } from './series/member_grid.js'
import { placesAmong } from './series/places.js'
import { alertActions, alertList, byImpact, isAbout, silenceButton, silencesPath } from './shared/alerts.js'
import { ask, askAll, pathOf, PROVISIONAL, query, Refused } from './shared/api.js'
import { strip } from './shared/charts.js'
import { destinationActions, destinationHint, destinationPart, forgetDestinations, loadDestinations } from './shared/destinations.js'
import { element, facts, folded, heading, notice, section, users } from './shared/elements.js'
import { HOST_LABELS, hostOf, runTable } from './shared/job_rows.js'
import { contractOf, editButton, monitorActions, monitorOffer, monitorPart, splitOffer } from './shared/monitor.js'
import { actionRow } from './shared/menu.js'
import { paceOf } from './shared/pace.js'
import { prefixed } from './shared/prefix.js'
import { actionList, result } from './shared/result.js'
import { dependencyPart, riskPart } from './shared/risks.js'
import { run } from './shared/run.js'
import { scheduleInWords, scheduleSentence } from './shared/schedule_words.js'
import { audienceNotice, excuseActions, excuseButton, seriesActions, seriesButtons, settingsCard, stateNotice, successorNotice } from './shared/series_controls.js'
import { followSeries, restoreOffer, undoActions } from './shared/series_undo.js'
import { badge, isProblem, seriesBadge, statusRun } from './shared/states.js'
import { tenantAfter } from './shared/tenants.js'
import { forgetTerms, loadTerms } from './shared/terms.js'
import { due, minute, percent, plural, relative, seconds, zoneName } from './shared/words.js'

const CHARTED = 60 // runs
const MAX_RUNS = 500 // for the grid of members
const LISTED = 10
const CHILDREN = 100
const SUBTITLE = 'Series: a recurring job'

const asked = new URLSearchParams(location.search)
const [tenant, name] = [asked.get('tenant') || 'default', asked.get('name') ?? '']
const ownScope = { tenant, series: name }
let current
if (!name) location.replace(prefixed('/'))
heading(name, SUBTITLE)

const note = (...parts) => element('span', { class: 'place' }, parts)

function figures({ series }, terms) {
  const { last_started: last, next_expected: next, runs } = series
  const pace = paceOf(runs)
  return facts([
    ['Status', seriesBadge(series), note(last ? ['Last run ', relative(last)] : 'It has never run')],
    ['Success rate', series.success_rate === null ? 'No result yet' : percent(series.success_rate), element('span', { class: 'place' }, strip(runs))],
    ['Typical duration', series.typical_duration_s === null ? 'Unknown' : seconds(series.typical_duration_s), note(pace?.isSlower ? element('strong', { class: 'slower' }, pace.text) : pace?.text ?? 'Too few runs for a trend')],
    series.paused || series.retired ? ['Next run', 'None expected'] : ['Next run', next ? due(next) : 'Unknown', next ? note(`${minute(next)}${series.next_basis === 'estimate' ? ', estimated' : ''}`) : null],
    ['Schedule', element('span', { class: 'words' }, !contractOf(series) ? 'Not monitored' : terms instanceof Refused ? 'Unknown' : users(scheduleInWords(terms.schedule) || 'None'))],
  ], 'figures-row card')
}

function ownAlerts({ detail: { series }, alerts }) {
  if (alerts instanceof Refused) return []
  const isAffected = isProblem(statusRun(series).state) || series.runs.some((one) => isProblem(one.state))
  return alerts.filter((alert) => isAbout(alert, statusRun(series)) && (alert.series || isAffected || ['PROBE', 'AT_RISK', 'BUDGET'].includes(alert.cause))).sort(byImpact)
}

/** The run that needs attention, and the alerts and silences, or null if there are none. */
function problemPart(data, places) {
  const { detail: { series }, alerts, silences, session } = data
  const last = statusRun(series)
  const listed = alerts instanceof Refused ? notice('Job alerts are unavailable', alerts.detail)
    : alertList(ownAlerts(data), silences instanceof Refused ? [] : silences, session, { shownRun: last.key, series: name })
  const summary = element('p', { class: 'note' }, minute(last.time), places.placeOf(last) ? [' on ', users(places.placeOf(last))] : null)
  const buttons = [actionRow('this run', element('a', { class: 'button', href: pathOf(last.key) }, 'View this run'), excuseButton(last, session))]
  return element('div', { class: 'problem' },
    isProblem(last.state) ? section('latest', series.status_run ? 'Run that needs attention' : 'Latest run', result(last, data.children, { summary, buttons })) : null,
    listed ? section('alerts', 'Alerts', listed) : null)
}

function buttons(data) {
  const { detail: { series }, terms, session } = data
  const { contract } = statusRun(series)
  return seriesButtons(series, session, editButton(series, terms, session), ownAlerts(data).length ? null : silenceButton({ tenant, contract, series: name }))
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

function foldedParts({ detail, jobs, terms, graph, destinations, session }, history) {
  const { series, actions } = detail
  const blindSpots = terms?.blind_spots?.length
  const heldUp = graph.series?.filter((one) => one.column >= 0 && one.endangered_by.length).length
  return element('div', { class: 'folds card' },
    folded(monitorPart(series, terms, scheduleSentence(terms?.schedule)), blindSpots ? `${plural(blindSpots, 'thing')} would go unnoticed` : null),
    folded(section('details', 'Owner and settings', settingsCard(withoutOneHost(series, jobs))), users([series.owner, series.description].filter(Boolean).join(' · '))),
    folded(destinationPart(ownScope, destinations, session), destinationHint(destinations)),
    folded(dependencyPart(tenant, name, graph), heldUp ? badge('overdue', `${plural(heldUp, 'series', 'series')} held up`) : null),
    folded(history),
    actions.length ? folded(section('actions', 'Actions', actionList(actions)), plural(actions.length, 'request')) : null)
}

function draw(data) {
  const { detail, jobs, session } = data
  const { series } = detail
  const runs = onePerRun(jobs, detail.merged)
  const places = placesAmong(detail.members, jobs)
  const history = historyParts(detail, runs.slice(0, CHARTED))
  const grid = memberGrid(detail, runs, places)
  heading(name, [SUBTITLE, tenantAfter(' of tenant ', tenant)])
  return [
    element('div', { class: 'page-actions' }, buttons(data)),
    element('div', {}, stateNotice(series) ?? successorNotice(tenant, detail.successor), audienceNotice(series)),
    figures(detail, data.terms),
    problemPart(data, places),
    element('div', {}, detail.is_restorable ? restoreOffer(series, session, 'This series was deleted and has run again, without its earlier requirements.') : null, monitorOffer(series, session),
      splitOffer(series, data.terms, session), riskPart(data.risks)),
    element('div', { class: 'columns' },
      element('div', {}, grid, section('runs', 'Runs', element('a', { class: 'all', href: `/jobs${query({ tenant, series: name })}` }, 'Search and export all runs'),
        runTable('Newest first', runs.slice(0, grid ? LISTED / 2 : LISTED), places.head, places.placeOf))),
      history.shown),
    foldedParts(data, history.rest),
  ]
}

const runsPath = (limit) => `/jobs${query({ tenant, series: name, order: 'time', limit, ...PROVISIONAL })}`

/** The grid of a series with many members needs more runs than the charts do. */
async function enoughRuns({ members }, { jobs, next }) {
  const names = new Set(jobs.map(placesAmong(members, jobs).memberOf))
  const wanted = Math.min(COLUMNS * Math.max(members.length, names.size), MAX_RUNS)
  return next && wanted > jobs.length ? (await ask(runsPath(wanted))).jobs : jobs
}

async function load() {
  const [detail, runs, session, risks, graph] = await askAll(`/series/detail${query({ tenant, name, zone: zoneName(), ...PROVISIONAL })}`,
    runsPath(CHARTED), '/session',
    `/at-risk${query({ tenant, series: name })}`, `/series/dependencies${query({ tenant, name })}`)
  await followSeries(tenant, name, detail)
  for (const part of [detail, runs]) if (part instanceof Refused) throw part
  const last = statusRun(detail.series)
  const childPaths = isProblem(last.state) ? [`/jobs${query({ parent: last.key, order: 'time', limit: CHILDREN })}`] : []
  const contract = contractOf(detail.series)
  const [[alerts, silences, family], destinations, terms, jobs] = await Promise.all([askAll(`/job-alerts${query({ ...ownScope, contract: last.contract })}`, silencesPath(last), ...childPaths), loadDestinations(ownScope),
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
const page = run({ load, draw, concerns: (job) => job.tenant === tenant && job.group === name, actions: { ...alertActions(reload), ...excuseActions(reload), ...monitorActions(monitored), ...destinationActions(ownScope, reload), ...seriesActions(() => current, monitored), ...undoActions } })
