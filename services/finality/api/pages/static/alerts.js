// The open job alerts, the silences, and the alerts that ended in the last seven days, or one incident with everything that it affects.

import { alertActions, alertList, button, byImpact, causeWord, isOperator, ledByFailingRun, receiverNotice } from './shared/alerts.js'
import { ask, askAll, pathOf, query, Refused, seriesPath } from './shared/api.js'
import { element, heading, notice, section, table, users } from './shared/elements.js'
import { filterForm, keepTeamInMenu, selectFilter, textFilter } from './shared/filters.js'
import { hasProfile, mayCover } from './shared/profile.js'
import { rerunActions, rerunButton } from './shared/reruns.js'
import { run } from './shared/run.js'
import { successorNotice } from './shared/series_controls.js'
import { actualValue, count, plural, relative, requiredValue, requirementName, time } from './shared/words.js'
import { textOf, whatHappened } from './shared/wordings.js'

const PAGE = 100
const ENDED = 10 // The list of open alerts is followed by this many that have ended.
const MAX_ENDED = 500 // The API returns no more.
const KEPT = 60_000 // The ended alerts are requested again after this long, or when the open ones change.
const CLOSING_MS = 3000
const STATES = {
  '': ['Open', () => true],
  new: ['Unhandled', (alert) => !alert.acknowledged && !alert.silence && !alert.recovered],
  acknowledged: ['Acknowledged', (alert) => alert.acknowledged],
  silenced: ['Silenced', (alert) => alert.silence],
  recovered: ['Recovered', (alert) => alert.recovered],
}

const asked = new URLSearchParams(location.search)
const filters = Object.fromEntries(['state', 'cause', 'tenant', 'text', 'owner', 'label'].map((name) => [name, asked.get(name) ?? '']))
const ident = asked.get('id')
let recent = null
if (ident) heading('Incident', null)
const first = Math.max(0, Number.parseInt(asked.get('from')) || 0)
const here = (changes) => `/alerts${query({ ...filters, ...changes })}`
const empty = (text, more) => element('div', { class: 'empty card' }, element('p', {}, element('strong', {}, text)), more ? element('p', {}, more) : null)
const showAll = () => element('a', { href: '/alerts' }, 'Show all open alerts')

function matches(alert) {
  const words = [alert.title, alert.error, alert.tenant, alert.contract, alert.series, ...alert.affected].join('\n').toLowerCase()
  return ['cause', 'tenant'].every((name) => !filters[name] || alert[name] === filters[name]) && hasProfile(alert, filters) && words.includes(filters.text.toLowerCase())
}

/** An alert that has recovered is counted and listed as such, whether it is still open or has ended. */
const endedIn = (state, ended) => (state === 'recovered' ? ended.filter((alert) => alert.why === 'recovered') : [])

const choices = (name, options) => element('nav', { class: 'choices', 'aria-label': `Filter by ${name}` }, options.map(([value, ...words]) =>
  element('a', { href: here({ [name]: value }), 'aria-current': filters[name] === value ? 'true' : null }, words)))

function toolbar(alerts, matching, silences, ended) {
  const causes = [...new Set(alerts.map((alert) => alert.cause))].sort()
  return element('div', { class: 'toolbar', 'data-key': 'toolbar', 'data-state': '' },
    choices('state', [...Object.entries(STATES).map(([state, [word, test]]) => [state, word, matching.filter(test).length + endedIn(state, ended).length]), ['ended', 'Ended', ended.length]]
      .map(([state, word, number]) => [state, word, ' ', element('span', {}, count(number))])),
    causes.length > 1 || filters.cause ? choices('cause', [['', 'Any cause'], ...causes.map((cause) => [cause, causeWord(cause)])]) : null,
    filterForm('/alerts', { state: filters.state, cause: filters.cause, tenant: filters.tenant }, textFilter('text', 'Find an alert', filters.text),
      selectFilter('owner', [...alerts.map((alert) => alert.owner), ...silences.map((silence) => silence.series_owner)], filters.owner), textFilter('label', 'Label=value', filters.label, 'text')))
}

function endedPart(ended, matching, session) {
  if (ended instanceof Refused) return notice('The ended alerts are unavailable', ended.detail)
  const shown = filters.state === 'ended' ? matching : matching.slice(0, ENDED)
  return section('ended', 'Ended in the last 7 days', alertList(shown, [], session) ?? element('p', {}, ended.length ? 'No ended alert matches this filter.' : 'No alert has ended.'),
    shown.length < matching.length ? element('p', {}, element('a', { href: here({ state: 'ended' }) }, `Show all ${count(matching.length)}`)) : null,
    ended.length >= MAX_ENDED ? element('p', { class: 'note' }, `Only the latest ${MAX_ENDED} ended alerts are listed and searched.`) : null)
}

function listPart({ alerts, silences, session, ended }) {
  const allEnded = ended instanceof Refused ? [] : ended
  const matchingEnded = allEnded.filter(matches)
  const matching = alerts.filter(matches)
  const shown = [...matching.filter(STATES[Object.hasOwn(STATES, filters.state) ? filters.state : ''][1]).sort(byImpact), ...endedIn(filters.state, matchingEnded)]
  const tools = alerts.length || silences.length || allEnded.length ? toolbar([...alerts, ...allEnded], matching, silences, matchingEnded) : null
  if (filters.state === 'ended') return [tools, endedPart(ended, matchingEnded, session)]
  return [
    tools,
    element('div', { id: 'alerts' }, alertList(shown.slice(first, first + PAGE), [], session) ?? (alerts.length || filters.state === 'recovered' ? empty('No alert matches this filter.', showAll()) : empty('No alert is open.'))),
    shown.length > PAGE ? element('nav', { class: 'turn', 'aria-label': 'More alerts' }, first ? element('a', { href: here() }, 'First page') : null,
      first + PAGE < shown.length ? element('a', { href: here({ from: first + PAGE }), rel: 'next' }, 'Next page') : null) : null,
    silences.length ? section('silences', 'Silences', alertList([], silences.filter((one) => mayCover(one, filters)), session) ?? element('p', {}, 'No silence matches this filter.')) : null,
    isOperator(session) ? element('p', {}, button('silenceGroup', 'Silence by owner or label…', filters)) : null,
    filters.state ? null : endedPart(ended, matchingEnded, session),
  ]
}

/** The requirements that the root run missed, with their values. A failure explains the others, and so does a missed slot. */
function missedPart({ root, cause }) {
  if (!root || cause === 'NOT_JUDGED' || root.state === 'missed' || root.got.phase === 'FAILED') return null
  const items = Object.keys(root.owed)
  return items.length ? section('missed', 'What was required', table('The requirements that the run did not meet', ['Requirement', 'Required', 'Actual'], items.map((item) =>
    [`missed ${item}`, [users(requirementName(item)), users(requiredValue(item, root.owed[item])), users(actualValue(item, root.got[item], root.owed[item]))]]))) : null
}

/** A run can be rerun once it has an outcome. */
const canRerun = ({ closable, cause, root, recovered, ended }) => closable && cause !== 'NOT_JUDGED' && root?.job && root.state !== 'overdue' && !recovered && !ended

/** The runs whose reports may have been lost in an outage, by series. */
function uncheckedPart({ tenant, jobs }, runs) {
  if (!runs.length) return null
  const bySeries = new Map(runs.map(({ series }) => [series, []]))
  for (const { series, slot } of runs) bySeries.get(series).push(slot)
  const row = ([series, slots]) => [`unchecked ${series}`, [element('a', { href: seriesPath(tenant, series) }, users(series)), element('div', { class: 'times' }, slots.map((slot) => time(slot)))]]
  return section('unchecked', 'Runs to check', table(runs.length < jobs ? `The first ${count(runs.length)} of ${plural(jobs, 'run')}` : 'Their own logs show whether they ran.',
    ['Series', 'Expected at'], [...bySeries].sort(([one], [other]) => one.localeCompare(other)).map(row)))
}

function incidentPart({ alerts, silences, session, ended, actions, successor, unchecked }) {
  const found = alerts.find((one) => one.id === ident) ?? (ended instanceof Refused ? null : ended[0])
  if (!found) return empty('This alert is not open, and it did not end in the last 7 days.', showAll())
  const alert = ledByFailingRun(found)
  const { root } = alert
  const rerun = canRerun(alert) ? rerunButton(root.job, actions) : null
  const merged = alerts.filter((one) => one.merged_into === alert.id)
  const unlisted = alert.affected_count - alert.affected.length
  const runs = alert.cause === 'NOT_JUDGED' ? [] : alert.worst.filter((job) => job.series !== alert.repaired).toSorted((one, other) => other.since.localeCompare(one.since)).map((job) =>
    [job.job, [element('a', { href: pathOf(job.job) }, users(job.name || job.series || job.job)), [users(job.what ? whatHappened(job) : textOf(job, 'text')), job.host ? [' on ', users(job.host)] : null,
      job.error || job.miss ? element('span', { class: 'cause note' }, users(job.error || textOf(job, 'miss'))) : null], relative(job.since)]])
  return [
    element('div', { id: 'alerts' }, alertList([alert], silences.filter((silence) => silence.id === alert.silence), session, { more: rerun })),
    alert.description ? element('p', { class: 'description' }, users(alert.description)) : null,
    successorNotice(alert.tenant, successor),
    missedPart(alert),
    uncheckedPart(alert, unchecked),
    root?.message && root.state !== 'missed' && alert.cause !== 'NOT_JUDGED' ? section('error', 'Error', element('pre', { class: 'message', tabindex: '0', dir: 'auto' }, element('code', {}, root.message)),
      element('p', {}, element('a', { href: pathOf(root.job) }, 'View the run and its output'))) : null,
    root?.text && root.text !== alert.title && root.what ? element('p', { id: 'remarks' }, 'Note: ', users(root.text)) : null,
    alert.affected.length && !unchecked.length ? section('affected', 'Affected series', element('ul', { class: 'affected card' },
      [...alert.affected].sort().map((name) => element('li', {}, element('a', { href: seriesPath(alert.tenant, name) }, users(name)))),
      unlisted > 0 ? element('li', {}, `and ${count(unlisted)} more`) : null)) : null,
    runs.length ? section('runs', 'Runs', table(`${count(runs.length)} of ${plural(Math.max(alert.jobs, runs.length), 'run')}`, ['Run', 'What happened', '#When'], runs)) : null,
    merged.length ? section('merged', `${plural(merged.length, 'alert')} sent as part of this one`, alertList(merged.slice(0, PAGE), [], session)) : null,
    element('p', {}, showAll()),
  ]
}

const draw = (data) => [
  receiverNotice(data.summary),
  data.summary.alerts?.length ? notice(`Finality itself has ${plural(data.summary.alerts.length, 'system alert')}`, element('a', { href: '/sites' }, 'see its status')) : null,
  ident ? incidentPart(data) : listPart(data),
]

/** Finding the ended alerts is more work for the API than listing the open ones, so the page asks less often. */
async function endedAlerts(alerts) {
  const open = alerts.map((alert) => alert.id).join()
  if (ident && alerts.some((alert) => alert.id === ident)) return []
  if (ident || recent?.open !== open || Date.now() - recent.at > KEPT) {
    recent = { open, at: Date.now(), alerts: await orRefused(`/job-alerts${query({ ended: true, alert: ident, brief: !ident })}`) }
  }
  return recent.alerts
}

const orRefused = (path) => ask(path).catch((error) => (error instanceof Refused && error.status !== 401 ? error : Promise.reject(error)))

/** The new series that runs in the missed slots of an open alert, if there is one. */
async function successorOf(alert) {
  if (alert?.root?.state !== 'missed' || !alert.root.series) return ''
  return (await orRefused(`/series/detail${query({ tenant: alert.tenant, name: alert.root.series })}`)).successor
}

async function uncheckedRunsOf(alert) {
  return alert?.cause === 'NOT_JUDGED' ? (await orRefused(`/job-alerts${query({ alert: alert.id })}`))[0]?.unchecked_runs ?? [] : []
}

const rerunChoices = (alert) => (canRerun(alert) ? orRefused(`/actions${query({ job: alert.root.job })}`) : [])

async function load() {
  // A search also finds the alerts that are sent as part of another one.
  const wanted = ident ? { incident: ident } : { merged: Boolean(filters.text || filters.cause), brief: true }
  const [alerts, silences, session, summary] = await askAll(`/job-alerts${query(wanted)}`, '/silences', '/session', '/summary?broken=false')
  for (const part of [alerts, silences]) if (part instanceof Refused) throw part
  const shown = alerts.find((alert) => alert.id === ident)
  const [ended, actions, successor, unchecked] = await Promise.all([endedAlerts(alerts), shown && isOperator(session) ? rerunChoices(ledByFailingRun(shown)) : [],
    successorOf(shown), uncheckedRunsOf(shown)])
  return { alerts, silences, session, summary, ended, successor, unchecked, actions: actions instanceof Refused ? [] : actions }
}

function afterRerun() {
  document.getElementById('requested')?.remove()
  document.getElementById('title').after(element('p', { id: 'requested', class: 'notice', role: 'status' }, 'The rerun is requested. The run’s page shows its progress.'))
  page.reload()
}

/** The validator ends a closed alert a moment after the request, and only then is it among the ended ones. */
function afterChange() {
  page.reload()
  setTimeout(() => {
    recent = null
    page.reload()
  }, CLOSING_MS)
}

keepTeamInMenu()
const page = run({ load, draw, actions: { ...alertActions(afterChange), ...rerunActions(afterRerun) } })
