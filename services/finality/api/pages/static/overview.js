// The first page: the open incidents, and one row for each series, with the most urgent first.

import { alertActions, alertList, byImpact, isAbout, isIncident, receiverNotice } from './shared/alerts.js'
import { ask, askAll, contractPath, pathOf, PROVISIONAL, query, Refused, seriesPath } from './shared/api.js'
import { noOneTag } from './shared/audience.js'
import { strip, trend } from './shared/charts.js'
import { element, notice, section, table, users } from './shared/elements.js'
import { askFiltered, filterForm, keepTeamInMenu, labelFilter, labelNotice, selectFilter, seriesFilters as filters, textFilter } from './shared/filters.js'
import { cause, hostOf, jobTable } from './shared/job_rows.js'
import { deletedLink, loadLeftovers, rejectedNotice } from './shared/leftovers.js'
import { monitorActions, monitorSeveralOffer } from './shared/monitor.js'
import { paceOf } from './shared/pace.js'
import { approvalList, rerunActions } from './shared/reruns.js'
import { prefixed } from './shared/prefix.js'
import { hasProfile, mayCover } from './shared/profile.js'
import { riskPart } from './shared/risks.js'
import { run } from './shared/run.js'
import { badge, isProblem, legend, seriesBadge, STATUSES, statusRun } from './shared/states.js'
import { hasSeveralTenants, tenantAfter } from './shared/tenants.js'
import { count, due, duration, minute, none, percent, plural, relative, seconds } from './shared/words.js'

const DAY = 86_400_000
const ALERTS = 20 // The page lists this many alerts, and links to the rest.
const INCIDENTS = matchMedia('(max-width: 60rem)').matches ? 2 : 4 // The first screen must also have room for series.
const OTHERS = '/jobs?ungrouped=true&order=time&limit=5&provisional=true'

const asked = new URLSearchParams(location.search)
const cursor = asked.get('cursor') ?? ''
const here = (changes) => `/${query({ ...filters, ...changes })}`
const isNarrowed = () => Boolean(filters.text || filters.tenant || filters.owner || filters.label || filters.retired)
const alertsPath = () => `/alerts${query({ tenant: filters.tenant, owner: filters.owner, label: filters.label })}`
const total = (list) => Object.values(list.counts).reduce((sum, series) => sum + series, 0)
const are = (number) => (number === 1 ? 'is' : 'are')
const isRecent = (job) => !job.outcome || Date.now() - Date.parse(job.ended) < DAY

/** The state of Finality itself, as a state and a sentence. */
function health({ summary }) {
  if (summary instanceof Refused) return ['unproven', 'Finality’s own health is unknown']
  if (summary.alerts.length) return ['failed', `Finality itself has ${plural(summary.alerts.length, 'system alert')}`]
  if (summary.sites.some((site) => site.problems?.length)) return ['failed', 'Finality itself has a problem']
  const isKnown = summary.sites.length && summary.sites.every((site) => !site.unreachable.length)
  return isKnown ? ['succeeded', 'Finality itself is healthy'] : ['unproven', 'Finality’s own health is unknown']
}

/** The most severe current status. It reports no problem only if everything is known to be healthy. */
function headline(data) {
  const { list, others } = data
  const alerts = data.alerts.filter((alert) => !alert.recovered)
  const [failing, late] = [list.counts.failing - list.unproven, list.counts.late]
  const problems = [[failing, 'failing'], [late, 'missing or overdue'], [list.unproven, 'without a known result']].filter(([series]) => series)
  const words = problems.map(([series, word], at) => `${count(series)}${at ? '' : ' series'} ${are(series)} ${word}`).join(', ')
  if (filters.retired) return ['cancelled', `${count(total(list))} series ${are(total(list))} retired`]
  if (words) return [failing ? 'failed' : late ? 'missed' : 'unproven', words]
  if (isNarrowed()) return ['cancelled', total(list) || list.awaited.length ? 'No matching series is failing' : 'No series matches']
  if (others.some((job) => isProblem(job.state) && !job.excuse && isRecent(job))) return ['failed', 'Recent runs need attention']
  if (alerts.length) return ['overdue', `${plural(alerts.length, 'alert')} ${are(alerts.length)} open`]
  if (list.catching_up || data.trouble || health(data)[0] !== 'succeeded') return ['unproven', 'No known failures, but results may be delayed']
  return ['succeeded', total(list) ? 'No series is failing, missing or overdue' : 'No run failed in the last 24 hours']
}

/** What is wrong with Finality itself, because that can keep failures from being noticed or sent. */
function healthNotice(data) {
  const [state, words] = health(data)
  if (state !== 'failed') return null
  const [alert] = data.summary.alerts
  const text = alert ? alert.text.replace(`${alert.name}: `, '') : data.summary.sites.flatMap((site) => site.problems)[0]
  return notice(words, [users(text), ' ', element('a', { href: '/sites' }, 'See its status')])
}

function head(data) {
  const [state, words] = headline(data)
  const [system, systemWords] = health(data)
  const { behind = null } = data.summary
  return element('div', { class: 'headline', 'data-key': 'headline', 'data-state': words },
    element('p', { id: 'verdict' }, badge(state, words)),
    element('p', { id: 'health' }, element('a', { href: '/sites' }, badge(system, systemWords)),
      behind === null ? null : element('span', { class: 'note' }, `Last activity ${duration(behind * 1000, 1)} ago`)))
}

function toolbar({ list }) {
  const choice = (status, word, series) => element('a', { href: here({ status }), class: series ? null : 'nothing', 'aria-current': filters.status === status ? 'true' : null },
    word, ' ', element('span', {}, count(series)))
  return element('div', { class: 'toolbar', 'data-key': 'toolbar', 'data-state': '' },
    element('nav', { class: 'choices', 'aria-label': 'Filter by status' }, filters.retired ? element('a', { href: here({ retired: '' }) }, 'Active series') : choice('', 'All', total(list)),
      filters.retired ? null : Object.entries(STATUSES).map(([status, word]) => choice(status, status === 'failing' && list.unproven ? 'Failing or unknown' : word, list.counts[status])),
      list.retired || filters.retired ? element('a', { href: here({ status: '', retired: true }), 'aria-current': filters.retired ? 'true' : null }, 'Retired ', element('span', {}, count(list.retired))) : null),
    filterForm('/', { status: filters.status, tenant: filters.tenant, retired: filters.retired }, textFilter('text', 'Find a series', filters.text),
      selectFilter('owner', list.owners, filters.owner), labelFilter()))
}

function nextRun({ next_expected: at, next_basis: basis, paused }) {
  if (paused) return element('span', { class: 'note', title: paused.until ? `Until ${minute(paused.until)}` : 'Without an end' }, 'Paused')
  if (!at) return none('no schedule is known')
  const time = due(at, { isNarrow: true })
  if (basis === 'contract') return time
  return element('span', { class: 'note' }, element('span', { 'aria-hidden': 'true' }, '~ '), element('span', { class: 'unseen' }, 'estimated: '), time)
}

/** Where the run that needs attention ran, such as "on db2" or "prod, region=eu". */
function placeTag(series, last) {
  const member = (series.member ?? '').replace(/^default(, |$)/, '')
  const host = hostOf(last)
  const text = host && ['', `host=${host}`].includes(member) ? `on ${host}` : member
  return text && isProblem(last.state) ? element('span', { class: 'tag where', title: text }, users(text)) : null
}

function slowerTag({ runs }) {
  const pace = paceOf(runs)
  return pace?.isSlower ? element('span', { class: 'tag slower', title: pace.text }, 'Getting slower') : null
}

function seriesRow(series, alerts, showsTenant) {
  const last = statusRun(series)
  const own = isProblem(last.state) ? alerts.filter((alert) => isAbout(alert, last)) : []
  const handled = own.length && (own.every((alert) => alert.silence) ? 'Silenced' : own.every((alert) => alert.acknowledged) && 'Acknowledged')
  return [JSON.stringify([series.tenant, series.name]), [
    element('div', { class: 'named' }, element('a', { class: 'series', href: seriesPath(series.tenant, series.name), title: series.name }, users(series.name)),
      placeTag(series, last), showsTenant ? element('span', { class: 'tag' }, users(series.tenant)) : null, handled ? element('span', { class: 'tag' }, handled) : null, noOneTag(series),
      series.owner && !filters.owner && !cause(last) ? element('span', { class: 'tag', title: `Owner: ${series.owner}` }, users(series.owner)) : null,
      slowerTag(series),
      cause(last) ? element('a', { class: 'cause', href: pathOf(last.key), title: last.error || null }, cause(last)) : null),
    seriesBadge(series), strip(series.runs),
    series.success_rate === null ? none() : percent(series.success_rate),
    [trend(series.runs), element('span', {}, series.typical_duration_s === null ? none() : seconds(series.typical_duration_s))],
    series.last_started ? relative(series.last_started) : none('never'), nextRun(series),
  ], `${last.key} ${last.state}`]
}

function seriesPart({ list, alerts, session }) {
  const showsTenant = new Set(list.series.map((series) => series.tenant)).size > 1
  const everywhere = filters.text ? element('a', { href: `/jobs${query({ text: filters.text })}` }, 'Search all runs and error messages for “', users(filters.text), '”') : null
  if (!list.series.length && list.awaited.length) return null
  if (!list.series.length) return element('div', { class: 'empty card' }, element('p', {}, element('strong', {}, 'No series matches this filter.')), element('p', {}, everywhere ?? element('a', { href: '/' }, 'Show all series')))
  return [
    table('Series, with the most urgent first', ['Series (recurring job)', 'Status', 'Last 30 runs', '#Success', '#Duration', '#Last run', '#Next run'],
      list.series.map((series) => seriesRow(series, alerts, showsTenant)), 'overview'),
    element('div', { class: 'below' }, legend(list.series.flatMap((series) => series.runs)),
      element('p', { class: 'note' }, list.series.some((series) => series.next_basis === 'estimate') ? '~ is estimated from earlier runs' : '')),
    element('div', {}, monitorSeveralOffer(list.series, session)),
    cursor || list.next || everywhere ? element('nav', { class: 'turn', 'aria-label': 'More series' }, cursor ? element('a', { href: here() }, 'First page') : null,
      list.next ? element('a', { href: here({ cursor: list.next }), rel: 'next' }, 'Next page') : null, everywhere) : null,
  ]
}

function awaitedPart({ list: { awaited } }) {
  if (!awaited.length) return null
  const row = ({ tenant, name, contract, next_expected: next, ...series }) => [JSON.stringify(['awaited', tenant, name]), [
    [element('a', { href: contractPath(tenant, contract) }, users(name)), tenantAfter('', tenant) ? [' ', element('span', { class: 'tag' }, users(tenant))] : null, noOneTag(series)],
    series.is_paused ? badge('cancelled', 'Paused') : next ? [minute(next), ', ', relative(next)] : none()]]
  return section('awaited', 'Waiting for a first run', table('These series have a schedule, and have not run yet.', ['Series', 'Next run'], awaited.map(row)))
}

/** An incident also concerns a team if it affects one of the team's series but began in another. */
const isRelevant = (alert, list) => (!filters.tenant || alert.tenant === filters.tenant) &&
  (hasProfile(alert, filters) || list.series.some((series) => series.tenant === alert.tenant && alert.affected.includes(series.name)))

function incidentPart({ list, alerts, session }) {
  const incidents = alerts.filter((alert) => isIncident(alert) && !alert.recovered && isRelevant(alert, list)).sort(byImpact)
  if (!incidents.length || filters.text || filters.status || filters.retired || cursor) return null
  return section('incidents', plural(incidents.length, 'open incident'),
    incidents.length > INCIDENTS ? element('a', { class: 'all', href: alertsPath() }, `Show all ${count(incidents.length)}`) : null,
    alertList(incidents.slice(0, INCIDENTS), [], session))
}

function alertPart({ alerts, silences, session }) {
  const others = alerts.filter((alert) => (!isIncident(alert) || alert.recovered) && alert.cause !== 'APPROVAL' && hasProfile(alert, filters)).sort(byImpact)
  if (!others.length && !silences.length) return null
  return section('alerts', 'Other alerts and silences', alertList(others.slice(0, ALERTS), silences.slice(0, ALERTS), session),
    Math.max(others.length, silences.length) > ALERTS ? element('p', {}, element('a', { href: alertsPath() }, 'Show all alerts and silences')) : null)
}

const approvalPart = ({ approvals, session }) => (approvals.length
  ? section('approvals', `${plural(approvals.length, 'action')} waiting for approval`, approvalList(approvals.slice(0, ALERTS), session, true))
  : null)

function otherPart({ others, list }) {
  if (!others.length || filters.status || isNarrowed()) return null
  const isBad = others.every((job) => isProblem(job.state) && isRecent(job))
  return section('others', total(list) ? 'Other runs' : 'Runs',
    element('p', { class: 'note' }, 'These runs were recorded without a name or a series, so they are listed by their key. ',
      element('a', { href: `/jobs${query({ ungrouped: true, unmet: isBad || '' })}` }, 'Show all')),
    jobTable(isBad ? 'The newest problems of the last 24 hours' : 'The newest runs', others))
}

function sharedPart({ shared, session }) {
  if (!shared.length || !session.tenants || isNarrowed() || filters.status || cursor) return null
  const state = { failing: 'failed', late: 'missed', running: 'running', ok: 'succeeded' }
  const words = { ...STATUSES, paused: 'Paused', retired: 'Retired' }
  return section('shared', 'Shared with you', table('Your series can run after these series of other tenants.', ['Series', 'Tenant', 'Status'], shared.map(({ tenant, name, status }) =>
    [JSON.stringify(['shared', tenant, name]), [users(name), users(tenant), status ? badge(state[status] ?? 'cancelled', words[status]) : 'No run yet']])))
}

function welcome({ session }) {
  const isLocal = session.name === 'local'
  const address = `${location.origin}${prefixed('/')}`.replace(/\/$/, '')
  const code = (text) => element('code', {}, text)
  return element('div', { class: 'welcome card' }, element('h2', {}, 'Report your first job'),
    element('p', {}, 'No job has reported yet. Run this line, and the job will appear here within a few seconds.'),
    element('pre', { tabindex: '0' }, code(`FINALITY_URL=${address}${isLocal ? '' : ' FINALITY_TOKEN=$TOKEN'} finality exec --name first-job -- echo hello`)),
    isLocal ? null : element('p', { class: 'note' }, 'The token needs the role producer or operator.'),
    element('h3', {}, 'Next steps'),
    element('ol', {},
      element('li', {}, 'Put the same wrapper in front of a real job, or connect a scheduler. ', code('finality sources list'), ' shows the supported systems, such as Airflow, Kubernetes and Jenkins.'),
      element('li', {}, 'Add Slack or a mail server to the configuration, and try it with ', code('finality alerts test'), '.'),
      element('li', {}, 'Select the job here, and then “Monitor this”, to be told when it fails, is late or never starts.')))
}

const rejectionNotice = ({ report_rejected: at }) => (at
  ? notice('Reports have been rejected', ['they had no valid token, so jobs that ran may be shown as missed. The latest was rejected ', relative(at),
    `. Give each job a token with the role producer${hasSeveralTenants() ? ' for its tenant' : ''}.`])
  : null)

function draw(data) {
  const { list, others, trouble } = data
  const hasSeries = total(list) || list.retired || isNarrowed()
  const notices = [healthNotice(data), rejectionNotice(data.summary), rejectedNotice(data.leftovers), labelNotice(),
    list.catching_up ? notice('This list may be incomplete', list.catching_up) : null, trouble ? notice('Alerts are unavailable', trouble.detail) : null]
  if (!hasSeries && !others.length && !list.catching_up && !trouble) {
    return [healthNotice(data), rejectionNotice(data.summary), rejectedNotice(data.leftovers), awaitedPart(data), welcome(data), sharedPart(data), deletedLink(data.leftovers)]
  }
  // On a phone, this notice would push what is failing now off the first screen.
  const unheard = receiverNotice(data.summary)
  const hasAlerts = data.alerts.length > 0
  return [head(data), notices, hasAlerts ? null : unheard, incidentPart(data), approvalPart(data), riskPart(data.risks), hasSeries ? [toolbar(data), seriesPart(data)] : null, hasAlerts ? unheard : null, awaitedPart(data), alertPart(data), sharedPart(data), otherPart(data), deletedLink(data.leftovers)]
}

async function loadLists(wanted) {
  const { tenant, owner, label } = wanted
  const parts = await askAll(`/series${query({ ...wanted, cursor, ...PROVISIONAL })}`, `${OTHERS}&unmet=true`, '/summary?broken=false', '/job-alerts?merged=false&brief=true', '/silences', '/session',
    `/approvals${query({ tenant, owner, label })}`, `/at-risk${query({ tenant, owner, label })}`, '/series/shared')
  for (const part of parts.slice(0, 2)) if (part instanceof Refused) throw part
  return parts
}

let listed = null // the series of the latest refresh

/** Where the series fill several pages, a healthy run on another page can wait for the periodic refresh. */
function concerns(job) {
  if (!listed?.next || !job.group || isProblem(job.state)) return true
  return listed.series.some(({ tenant, name }) => tenant === job.tenant && name === job.group)
}

async function load() {
  const [list, unmet, summary, alerts, silences, session, approvals, risks, shared] = await askFiltered(loadLists)
  listed = list
  const recent = unmet.jobs.filter(isRecent)
  const others = recent.length ? recent : (await ask(OTHERS)).jobs
  const trouble = alerts instanceof Refused ? alerts : null
  return { leftovers: await loadLeftovers(session), risks, shared, list, summary, session, others, trouble, approvals: approvals instanceof Refused ? [] : approvals, alerts: trouble ? [] : alerts, silences: silences instanceof Refused ? [] : silences.filter((one) => mayCover(one, filters)) }
}

keepTeamInMenu()
const page = run({ load, draw, concerns, actions: { ...alertActions(() => page.reload()), ...rerunActions(() => page.reload()), ...monitorActions(() => page.reload()) } })
