// The state of the latest rerun that an operator has requested. It is shown with the run's result.

import { pathOf } from '../shared/api.js'
import { element, users } from '../shared/elements.js'
import { badge, isProblem, runBadge } from '../shared/states.js'
import { relative } from '../shared/words.js'

const REQUEST_LABEL = 'finality.dev/order'
/** @type {Record<string, string>} */
const FAILURES = {
  failed: 'Its action failed',
  expired: 'The request expired before its action could start',
  'in doubt': 'The executor stopped, so its action may or may not have run',
}

/**
 * @typedef {{ id: string, state: string, action: string, answer: string, begun: string, requested_by: string }} Request
 * @typedef {{ key: string, state: string, phase: string, details: string, labels: Record<string, string> }} Rerun
 * @typedef {{ kind: string, time: string, entry: Record<string, string> }} HistoryEntry
 */

let latestId = ''
/** @type {string | null} The latest request that was known when the user made another one. */
let supersededId = null

/** Shows a request that the user has just made, until the API lists it. */
export function noteRequest() {
  supersededId = latestId
}

/**
 * A rerun that is killed cannot report its end, and only the result of its action shows that it no longer runs.
 * @param {Rerun} rerun
 * @param {Request[]} requests
 * @returns {Rerun}
 */
export function withActionResult(rerun, requests) {
  const request = requests.find(({ id }) => id === rerun.labels[REQUEST_LABEL])
  const isKilled = request?.state === 'failed' && rerun.phase === 'RUNNING' && ['running', 'overdue'].includes(rerun.state)
  return isKilled ? { ...rerun, state: 'unproven', details: `It never reported its end, and its action failed: ${request.answer}` } : rerun
}

/**
 * @param {Request | undefined} request
 * @param {Rerun | undefined} rerun
 * @returns {unknown[]}
 */
function progress(request, rerun) {
  if (rerun) return [runBadge(rerun), ' ', isProblem(rerun.state) ? [users(rerun.details), ' · '] : null, element('a', { href: pathOf(rerun.key) }, 'View the rerun')]
  if (!request) return [badge('running', 'Requested'), ' It waits for the executor.']
  if (request.state === 'awaiting approval') return [badge('overdue', 'Needs approval')]
  if (request.state === 'begun') return [badge('running', 'Starting'), ' Its action is running.']
  if (request.state === 'done') return [badge('running', 'Started'), ' Its action succeeded, and no rerun has reported yet.']
  return [badge('failed', 'Not rerun'), ` ${FAILURES[request.state]}`, request.answer ? [': ', users(request.answer)] : '.']
}

/** @param {...unknown} parts */
const line = (...parts) => element('p', { id: 'rerun-request', role: 'status' }, element('strong', {}, 'Rerun: '), parts)

/**
 * Returns the line about the latest request, or null if no operator has made one. The log has a request before the
 * executor does.
 * @param {HistoryEntry[]} history
 * @param {Request[]} requests The executor's requests, newest first.
 * @param {Rerun[]} reruns
 * @returns {Element | null}
 */
export function rerunRequestPart(history, requests, reruns) {
  const logged = history.findLast(({ kind, entry }) => kind === 'command' && entry.requested_by)
  const request = requests.find(({ id, requested_by: by }) => (logged ? id === logged.entry.id : by))
  const known = request ?? logged?.entry
  latestId = known?.id ?? ''
  if (latestId === supersededId) return line(progress(undefined, undefined))
  if (!known) return null
  const rerun = reruns.findLast(({ labels }) => labels[REQUEST_LABEL] === known.id)
  return line(progress(request, rerun),
    element('span', { class: 'place' }, element('code', {}, users(known.action)), ', requested by ', users(known.requested_by), ' ', relative(request?.begun ?? logged?.time)))
}
