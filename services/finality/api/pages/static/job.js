// One run. It leads with the error, what was required, what it holds up, who was notified and the next step. The proof is last.

import { nextStepPart } from './job/next_step.js'
import { notificationPart } from './job/notifications.js'
import { proofPart } from './job/proof.js'
import { requirementPart } from './job/requirements.js'
import { noteRequest, rerunRequestPart, withActionResult } from './job/rerun_request.js'
import { waitingPart } from './job/waiting.js'
import { alertActions, alertList, isAbout, isOperator, silencesPath } from './shared/alerts.js'
import { ask, askAll, keyIn, partsOf, pathOf, PROVISIONAL, query, Refused, seriesPath } from './shared/api.js'
import { attemptTable } from './shared/attempts.js'
import { element, facts, folded, heading, notice, section, users } from './shared/elements.js'
import { explanation } from './shared/explanation.js'
import { durationOf, hostOf, origin } from './shared/job_rows.js'
import { outputPart } from './shared/output.js'
import { placements } from './shared/placements.js'
import { approvalList, isWaiting, rerunActions, rerunButton, rerunTable } from './shared/reruns.js'
import { actionList, result } from './shared/result.js'
import { riskPart } from './shared/risks.js'
import { run } from './shared/run.js'
import { excuseActions, excuseButton } from './shared/series_controls.js'
import { isProblem } from './shared/states.js'
import { children, timeline } from './shared/timeline.js'
import { count, duration, seconds, time, wallTime } from './shared/words.js'

const CHILDREN = 100
const ENTRIES = 100 // A job in a crash loop has thousands.
const VERIFY_TIMEOUT_MS = 11 * 60_000 // The server gives up after ten minutes.

const key = keyIn(location.pathname)
const path = pathOf(key)
const { tenant, id } = partsOf(key)
let checked = null // the result of Verify

heading(id, 'Run')

const known = (part) => (part instanceof Refused ? [] : part)
const subject = (state) => ({ tenant, contract: state.contract[0], group: state.group })
const note = (...parts) => element('span', { class: 'place' }, parts)

/** If the attempt that decides has reported no ending, the run's end is only the time of its miss. */
const hasDuration = ({ started, ended, attempt_history: attempts = [] }) => started && ended && attempts.every((one) => one.ended || !one.decides)

function timelineLink(state) {
  const day = wallTime(state.started || state.slot || state.created || state.ended).slice(0, 10)
  return day && state.group ? note(element('a', { href: `/timeline${query({ day, run: key })}` }, 'Show on the timeline')) : null
}

/** A run that has reported its end has a duration before it has an outcome. */
function durationFact(state, series) {
  const took = hasDuration(state) ? duration(Date.parse(state.ended) - Date.parse(state.started)) : !state.final && durationOf(state)
  const typical = series?.runs.length > 2 ? series.typical_duration_s : null
  return took ? ['Duration', took, typical === null ? null : note(`Usually ${seconds(typical)}`)] : null
}

const about = (state, series) => facts([
  state.state === 'missed' ? ['Expected at', time(state.slot || state.created), timelineLink(state)]
    : ['Started', time(state.started, state.outcome ? 'Unknown' : 'Not reported'), timelineLink(state)],
  durationFact(state, series),
  hostOf(state) ? ['Host', users(hostOf(state))] : null,
  state.attempts > 1 ? ['Attempts', count(state.attempts)] : null,
  state.group ? ['Series', element('a', { href: seriesPath(tenant, state.group) }, users(state.group))] : null,
  state.parent ? ['Part of', element('a', { href: pathOf(state.parent) }, users(partsOf(state.parent).id))] : null,
  state.probe ? ['Liveness probe', element('strong', { class: 'missed' }, 'Failing'), ': ', users(state.probe)] : null,
])

function labels(state) {
  const named = Object.entries(state.labels)
  const measured = Object.entries(state.metrics).filter(([name]) => !name.startsWith('finality.'))
  if (!named.length && !measured.length) return null
  return section('labels', 'Labels and metrics', element('dl', { class: 'pairs' },
    named.map(([name, value]) => [element('dt', {}, users(name)), element('dd', {}, element('a', { href: `/jobs${query({ label: `${name}=${value}` })}` }, users(value || '(empty)')))]),
    measured.map(([name, value]) => [element('dt', {}, users(name)), element('dd', {}, users(value))])))
}

async function verify(_, showProgress) {
  showProgress('Verifying this run’s partition of the log. This can take a few minutes…')
  checked = await ask(`${path}/verify`, { method: 'POST', timeoutMs: VERIFY_TIMEOUT_MS })
  page.redraw()
}

/** The result and the four answers below it. The buttons of a run with a problem belong to its next step. */
function story({ state, history, orders, reruns, family, series, links, receipts, alerts, actions, session }) {
  const buttons = isProblem(state.state) ? [] : [rerunButton(key, actions), excuseButton(state, session)]
  return [
    result(state, family.jobs ?? [], { summary: [about(state, series), rerunRequestPart(known(history), known(orders), reruns)], buttons }),
    element('div', { class: 'story' }, requirementPart(state), waitingPart(state, links, series, known(alerts)),
      notificationPart(state, receipts, known(alerts)), nextStepPart(state, series, links, actions, session)),
  ]
}

function draw(data) {
  const { state, history, orders, explained, family, alerts, silences, session, reruns, risks, interventions } = data
  const waiting = known(orders).filter(isWaiting)
  const told = isProblem(state.state) ? alertList(known(alerts).filter((alert) => alert.cause !== 'NOT_JUDGED' && isAbout(alert, subject(state))), known(silences), session, { shownRun: key, series: state.group }) : null
  const isCut = known(history).length === ENTRIES
  const output = outputPart(state)
  heading(state.display_name, ['Run', origin(state).length ? [hostOf(state) ? ' ' : ' · ', origin(state)] : null])
  return [
    story(data),
    waiting.length ? section('approvals', 'Waiting for approval', approvalList(waiting, session)) : null,
    riskPart(risks.filter((risk) => risk.key === key)),
    output ? section('reported', 'Output', output) : null,
    told ? section('alerts', 'Alerts', told) : null,
    state.attempt_history ? section('attempts', 'Attempts', attemptTable(state)) : null,
    known(reruns).length ? section('reruns', 'Reruns', rerunTable(reruns)) : null,
    section('history', 'History', history instanceof Refused ? notice('The full history is unavailable', history.detail) : null,
      isCut ? element('p', { class: 'note' }, `Only the latest ${ENTRIES} log entries are shown. `, element('a', { href: `/api/v1${path}/history`, download: 'history.json' }, 'Download all entries')) : null,
      timeline(state, known(history), known(interventions)), family.jobs?.length ? children(family) : null),
    explained instanceof Refused ? null : [state.state === 'missed' ? null : explanation(explained), placements('Placement', explained.placements)],
    known(orders).length ? section('orders', 'Actions', actionList(orders.map((order) => ({ order })))) : null,
    element('div', { class: 'folds card' }, folded(labels(state)), folded(proofPart(state, known(history), isCut, checked), 'Verify this result in the tamper-evident log')),
  ]
}

const orRefused = (part) => ask(part).catch((error) => (error instanceof Refused && error.status !== 401 ? error : Promise.reject(error)))
const listIf = async (isNeeded, part) => (isNeeded ? known(await orRefused(part)) : [])

async function load() {
  const [state, history, orders, explained, receipts, family, session, interventions] = await askAll(...[`contract-state${query(PROVISIONAL)}`, `history${query({ limit: ENTRIES })}`, 'orders', 'explanation', 'notifications'].map((part) => `${path}/${part}`),
    `/jobs${query({ parent: key, order: 'time', limit: CHILDREN, ...PROVISIONAL })}`, '/session', `/interventions${query({ job: key })}`)
  if (state instanceof Refused) throw state
  const [alerts, silences, reruns, actions, risks, detail, links] = await Promise.all([
    orRefused(`/job-alerts${query({ tenant, series: state.group, contract: state.contract[0] })}`),
    listIf(isProblem(state.state), silencesPath(subject(state))),
    listIf(state.reruns.length || known(orders).some((order) => order.requested_by), `${path}/reruns`),
    listIf(state.final && isOperator(session) && !state.marks.includes('RERUN'), `/actions${query({ job: key })}`),
    listIf(!state.final, `/at-risk${query({ tenant, series: state.group })}`),
    state.group ? orRefused(`/series/detail${query({ tenant, name: state.group, ...PROVISIONAL })}`) : null,
    orRefused(`${path}/dependencies${query(PROVISIONAL)}`),
  ])
  return { state, history, orders, explained, family, alerts, silences, session, actions, risks, interventions, receipts, links, series: detail?.series,
    reruns: reruns.map((rerun) => withActionResult(rerun, known(orders))) }
}

const reload = () => page.reload()
function afterRequest() {
  noteRequest()
  page.redraw()
  reload()
}

const page = run({
  load,
  draw,
  concerns: (job) => job.key === key || job.parent === key || job.marks?.includes('RERUN'),
  actions: { verify, ...alertActions(reload), ...rerunActions(reload), rerun: rerunActions(afterRequest).rerun, ...excuseActions(reload) },
})
