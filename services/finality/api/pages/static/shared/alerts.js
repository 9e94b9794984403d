// Job alerts and silences, with the buttons by which operators acknowledge, silence and close them.

import { ask, partsOf, pathOf, query, seriesPath } from './api.js'
import { dialog, field } from './dialog.js'
import { element, notice, users } from './elements.js'
import { actionRow } from './menu.js'
import { labelTexts, runbookLink } from './profile.js'
import { silenceGroup, silenceSubject } from './silence_form.js'
import { badge, STATES } from './states.js'
import { inTenant } from './tenant_choice.js'
import { tenantAfter } from './tenants.js'
import { count, duration, plural, relative, time, timeOfDay } from './words.js'
import { textOf, timeIn, whatHappened, written } from './wordings.js'

const CAUSES = {
  VIOLATED: ['failed', 'Failed'],
  EXPIRED: ['expired', 'Timed out'],
  UNPROVEN: ['unproven', 'Result unknown'],
  DRIFT: ['overdue', 'Overdue'],
  PROBE: ['failed', 'Probe failing'],
  AT_RISK: ['overdue', 'At risk'],
  BUDGET: ['failed', 'Error budget burning'],
  APPROVAL: ['overdue', 'Needs approval'],
  NOT_JUDGED: ['unproven', 'Not checked'],
}
const SAID_BY_BADGE = ['failed', 'timed out', 'is overdue', 'is unproven']
const ENDINGS = { recovered: ['succeeded', 'Recovered'], aged: ['cancelled', 'Aged out'], closed: ['cancelled', 'Closed'] }

export const causeWord = (cause) => CAUSES[cause]?.[1] ?? cause
export const alertPath = (id) => `/alerts${query({ id })}`
export const isIncident = (alert) => alert.closable && !alert.merged_into && alert.cause !== 'NOT_JUDGED'
const isHandled = (alert) => Boolean(alert.acknowledged || alert.silence)

/** Sorts what still fails before what has recovered, then unhandled alerts first, and then those that affect the most series. */
export const byImpact = (one, other) => Boolean(one.recovered) - Boolean(other.recovered) ||
  isHandled(one) - isHandled(other) || other.affected_count - one.affected_count || other.jobs - one.jobs

export const receiverNotice = (summary) => (summary.not_told ? notice('Alerts can go unheard', [`${summary.not_told}.`]) : null)

/** Whether an alert affects a job's series, or is grouped by the job's series or contract. */
export const isAbout = (alert, { tenant, contract, group }) =>
  alert.tenant === tenant && (alert.affected.includes(group) || (alert.series ? alert.series === group : alert.contract === contract))

/** Whether the user may acknowledge and silence alerts. */
export const isOperator = (session) => ['operator', 'admin'].includes(session.role)

/** A button for one of the page's actions. `dataOf` gives its data back. */
export const button = (action, label, data) => element('button', { type: 'button', class: 'quiet', 'data-do': action, 'data-with': encodeURIComponent(JSON.stringify(data)) }, label)
export const dataOf = (pressed) => JSON.parse(decodeURIComponent(pressed.dataset.with))

/** The button that silences a series. Its dialog also offers the whole contract. */
export const silenceButton = ({ tenant, contract, series }) => button('silence', 'Silence…', { tenant, contract, series })

const isOver = (alert) => Boolean(alert.recovered || alert.ended)

/** Once an incident's root has recovered, the run that is still failing takes its place. */
export function ledByFailingRun(alert) {
  const failing = alert.is_root_ok && alert.worst.find((job) => job.series !== alert.root.series)
  return failing ? { ...alert, root: failing, repaired: alert.root.series, is_root_ok: false } : alert
}

/** An alert on misses uses its root run's label, so that a run that never started is "Missed" on every page. */
function alertBadge({ cause, root, closable, summary, recovered, ended, why }) {
  if (recovered || ended) return badge(...ENDINGS[why || 'recovered'])
  if (closable && !summary && cause !== 'NOT_JUDGED' && Object.hasOwn(STATES, root?.state ?? '')) return badge(root.state)
  return badge(CAUSES[cause]?.[0] ?? 'failed', causeWord(cause))
}

/** The root run's error, and the value that did not meet its requirement. */
function problemsOf({ error, closable, root, cause, jobs }) {
  if (cause === 'NOT_JUDGED') return [jobs > 1 ? `Check the ${count(jobs)} runs that were expected then, because their reports may have been lost.` : written(root?.wordings.message, error)]
  return [error, closable && root?.miss && textOf(root, 'miss')].filter(Boolean)
}

/** Describes the problem of an alert that has recovered or ended. */
function pastProblem(alert) {
  const { cause, root, closable } = alert
  if (!closable || !root?.what || cause === 'NOT_JUDGED') return ['Earlier: ', causeWord(cause).toLowerCase()]
  return ['Earlier, it ', users(whatHappened(root, true)), problemsOf(alert).slice(0, 1).map((text) => [': ', users(text)])]
}

/** When an alert recovered and will close, or when it ended. */
function progress({ recovered, closes, opened, ended, dismissal, failed_for: failedFor }) {
  if (failedFor) return ['Ended ', relative(ended), `. It recovered after ${failedFor}.`]
  if (ended) return ['Ended ', relative(ended), dismissal ? [', because ', users(dismissal)] : null, `. The alert was open for ${duration(Math.max(Date.parse(ended) - Date.parse(opened), 0))}.`]
  if (!closes) return ['Recovered ', relative(recovered), '; stays open while a related series is failing.']
  return ['Recovered ', relative(recovered), '; closes ', Date.parse(closes) > Date.now() ? ['at ', timeOfDay(closes)] : 'in a moment', ' unless it fails again.']
}

function outageTitle({ root, title }) {
  const [start, end] = ['outage_start', 'outage_end'].map((name) => root && timeIn(root, 'text', name))
  return start ? `Scheduled runs could not be checked, because Finality could not receive reports from ${start} to ${end}` : title
}

/** An incident is named by its root run, and any other alert by its series or contract. */
function subjectOf(alert) {
  const { tenant, contract, series, root } = alert
  if (alert.summary) return 'Several series at the same time'
  if (alert.cause === 'NOT_JUDGED') return users(outageTitle(alert))
  if (alert.cause === 'APPROVAL' && root) return element('a', { href: pathOf(root.job) }, users(textOf(root, 'text')))
  if (alert.closable && root && (alert.affected_count || alert.jobs === 1)) {
    return [element('a', { href: pathOf(root.job) }, element('strong', {}, users(root.series || root.name || partsOf(root.job).id))),
      root.series ? null : [' of ', users(series || contract)], isOver(alert) || !root.what || SAID_BY_BADGE.includes(root.what) ? null : [' ', users(whatHappened(root))]]
  }
  return [alert.cause === 'BUDGET' ? null : `${plural(alert.jobs, 'run')} of `, series ? element('a', { href: seriesPath(tenant, series) }, users(series))
    : ['contract ', element('a', { href: `/jobs${query({ tenant, contract, unmet: true })}` }, users(contract))]]
}

/** What is wrong, or what was. */
const alertStory = (alert) => [
  alertBadge(alert), ' · ', subjectOf(alert), alert.severity ? element('span', { class: 'tag' }, users(alert.severity)) : null,
  alert.silence ? element('span', { class: 'tag' }, 'Silenced') : null,
  isOver(alert) ? [element('span', { class: 'progress' }, progress(alert)), element('span', { class: 'cause note' }, pastProblem(alert))]
    : problemsOf(alert).map((text) => element('span', { class: 'cause' }, users(text))),
  alert.repaired ? element('span', { class: 'place' }, users(alert.repaired), ' is OK again, so this one may only need to run again.') : null,
]

function alertItem(alert, session, { more, shownRun, series }) {
  const { id, tenant, notified, acknowledged: taken, affected_count: affected, root } = alert
  const isShown = shownRun && root?.job === shownRun && alert.closable && !isOver(alert)
  return element('li', { 'data-key': `alert ${id} ${alert.ended}`, 'data-state': `${alert.jobs} ${alert.recovered}` },
    element('div', {}, isShown ? element('strong', {}, alert.silence ? 'Its alert is silenced' : 'Its alert is open') : alertStory(alert),
      element('span', { class: 'place' }, element('a', { href: alertPath(id) }, affected > 1 && !isOver(alert) ? `${count(affected)} series affected` : 'Details'),
        root?.host && !isShown ? [' · host ', element('span', { class: 'host' }, users(root.host))] : null, root?.instance ? [' · in ', users(root.instance)] : null,
        alert.runbook ? [' · ', runbookLink(alert.runbook, 'Runbook')] : null, alert.owner ? [' · owner ', users(alert.owner)] : null,
        ' · opened ', relative(alert.opened), tenantAfter(' · tenant ', tenant), ' · ',
        alert.merged_into ? element('a', { href: alertPath(alert.merged_into) }, 'part of another alert') : notified.length ? ['notified ', users(notified.join(', '))] : element('span', { class: isOver(alert) ? null : 'unheard' }, 'no one notified'),
        taken ? [' · acknowledged by ', users(taken.owner), ' ', relative(taken.at), taken.comment ? [': ', users(taken.comment)] : null] : null)),
    isOperator(session) && !alert.ended ? alertButtons(alert, more, series) : null)
}

/** An alert that is acknowledged or has recovered needs no action, so all of its buttons are in the menu. */
function alertButtons(alert, more, shownSeries) {
  const { id, tenant, version, acknowledged: taken } = alert
  const seen = { id, tenant, version }
  const acknowledge = taken ? button('withdraw', 'Unacknowledge', seen) : button('acknowledge', 'Acknowledge', seen)
  const isHandledOrOver = taken || alert.recovered
  return actionRow(`the alert ${alert.title}`, isHandledOrOver ? null : acknowledge, isHandledOrOver ? acknowledge : null,
    alert.silence ? null : button('silence', 'Silence…', silenceSubjectOf(alert, shownSeries)), more, alert.closable ? button('close', 'Close…', seen) : null)
}

/** An alert on a condition lists its series only with its runs. */
function silenceSubjectOf({ id, tenant, contract, series, affected, worst }, shownSeries) {
  const names = [...new Set([...affected, series, ...worst.map((job) => job.series)])].filter(Boolean)
  const failing = affected.length ? affected : names
  return { tenant, contract, alert: id, affected: names, series: shownSeries || (failing.length === 1 ? failing[0] : '') }
}

const silenceItem = (silence, session) => element('li', { 'data-key': `silence ${silence.id}`, 'data-state': silence.is_on },
  element('div', {}, badge('cancelled', silence.is_on ? 'Silenced' : 'Silence planned'), ' · ', users(silence.reason),
    element('span', { class: 'place' }, silence.alert ? element('a', { href: alertPath(silence.alert) }, 'One incident') : silence.series ? ['Series ', users(silence.series)] : silence.contract === '*' ? 'All series' : ['Contract ', users(silence.contract)],
      silence.series_owner ? [' of owner ', users(silence.series_owner)] : null, labelTexts(silence.labels).length ? [' with ', users(labelTexts(silence.labels).join(', '))] : null, ' · by ', users(silence.owner),
      silence.every ? [' · every ', users(`${silence.every} ${silence.zone}`), ` for ${silence.lasts}`] : null,
      silence.ends ? [' · until ', time(silence.ends)] : null),
    silence.advice ? element('span', { class: 'place' }, users(silence.advice)) : null),
  isOperator(session) ? element('div', { class: 'buttons' }, button('unsilence', 'End silence', silence.id)) : null)

/**
 * Alerts and silences in one list, or null if there are none. Of the options, `more` is a further button for a list of
 * one alert, `shownRun` is the key of a run whose problem the page already describes, and `series` is the page's series.
 */
export const alertList = (alerts, silences, session, options = {}) => (alerts.length || silences.length
  ? element('ul', { class: 'alerts card' }, alerts.map((alert) => alertItem(ledByFailingRun(alert), session, options)), silences.map((silence) => silenceItem(silence, session)))
  : null)

/** The silences that cover a job's contract or series. */
export const silencesPath = ({ tenant, contract, group }) => `/silences${query({ tenant, contract, series: group })}`

/** Sends a change of an alert, which the server rejects unless the alert is still as the page showed it. */
function changeAlert(pressed, title, fields, submit, method, path, done) {
  const { id, tenant, version } = dataOf(pressed)
  const url = `/job-alerts/${encodeURIComponent(id)}/${path}`
  const send = (values) => (method === 'DELETE' ? ask(url + query({ if_version: version }), { method }) : ask(url, { method, body: { ...values, if_version: version } }))
  dialog(inTenant(title, tenant), fields, submit, send, done, { onConflict: done })
}

const commentField = () => field('comment', 'Comment (optional)', 'input', { maxlength: 200, autocomplete: 'off' })

/** What the buttons do, for `run`. `done` is called after each change. */
export const alertActions = (done) => ({
  acknowledge: (pressed) => changeAlert(pressed, 'Acknowledge this alert', [
    element('p', {}, 'Others will see that you are handling it, and Finality stops sending reminders. The acknowledgement ends if another series fails for a reason of its own.'),
    commentField(),
  ], 'Acknowledge', 'PUT', 'acknowledgement', done),
  withdraw: (pressed) => changeAlert(pressed, 'Withdraw the acknowledgement?', element('p', {}, 'Reminders for this alert will resume.'),
    'Unacknowledge', 'DELETE', 'acknowledgement', done),
  close: (pressed) => changeAlert(pressed, 'Close this incident?', [
    element('p', {}, 'Its receivers will be told that it was closed. The outcomes of its runs stay as they are, and the next problem opens an alert again.'),
    commentField(),
  ], 'Close incident', 'POST', 'close', done),
  silence: (pressed) => silenceSubject(dataOf(pressed), done),
  silenceGroup: (pressed) => silenceGroup(dataOf(pressed), done),
  unsilence: (pressed) => {
    const id = dataOf(pressed)
    dialog('End this silence?', element('p', {}, 'Finality will send the alerts that are still open.'),
      'End silence', () => ask(`/silences/${encodeURIComponent(id)}`, { method: 'DELETE' }), done)
  },
})
