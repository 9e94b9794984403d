// Formats numbers, times and requirements. Every figure has its unit, and an unknown value is shown as unknown.

import { element, users } from './elements.js'

const TIED = '\u00a0' // a no-break space

/** A number of things. */
export const count = (number) => (number === null || number === undefined ? 'unknown' : number.toLocaleString('en-US'))

/** A number with its noun. */
export const plural = (number, one, more = one + 's') => `${count(number)} ${number === 1 ? one : more}`

/** A share from 0 to 1. It is rounded down, so that only a perfect record shows 100%. */
export const percent = (share) => `${Math.floor(100 * share + 1e-9)}%`

/** Milliseconds in their largest units. */
export function duration(ms, units = 2) {
  if (ms === null || ms === undefined || Number.isNaN(ms)) return 'unknown'
  if (ms < 0) return '−' + duration(-ms, units)
  if (ms < 1000) return ms ? `${Math.round(ms)}${TIED}ms` : `0${TIED}s`
  if (ms < 10_000 && units > 1) return `${Math.floor(ms / 100) / 10}${TIED}s`
  const seconds = Math.floor(ms / 1000)
  const parts = [[Math.floor(seconds / 86400), 'd'], [Math.floor(seconds / 3600) % 24, 'h'], [Math.floor(seconds / 60) % 60, 'min'], [seconds % 60, 's']]
  const first = parts.findIndex(([number]) => number)
  return parts.slice(first, first + units).filter(([number]) => number).map(([number, unit]) => `${number}${TIED}${unit}`).join(' ')
}

/** Seconds, without the seconds part from ten minutes on. */
export const seconds = (value) => duration(1000 * (value >= 600 ? 60 * Math.round(value / 60) : value))

/** A dash that a screen reader reads as the given words. */
export const none = (words = 'unknown') => [element('span', { class: 'note', 'aria-hidden': 'true' }, '–'), element('span', { class: 'unseen' }, words)]

const UTC_CHOICE = 'finality.utc'
const browserZone = Intl.DateTimeFormat().resolvedOptions().timeZone

/** A browser can forbid storage. The address then carries the choice, for one page. */
function storedChoice() {
  try {
    return localStorage.getItem(UTC_CHOICE) === 'true'
  } catch {
    return location.hash === '#utc'
  }
}

const showsUtc = storedChoice()

/** Whether the reader has switched all times to UTC. The page is loaded again when this changes. */
export const isUtc = () => showsUtc

/** Switches between UTC and the browser's zone, and remembers the choice. */
export function switchZone() {
  try {
    localStorage.setItem(UTC_CHOICE, String(!showsUtc))
  } catch {
    location.hash = showsUtc ? '' : '#utc'
  }
  location.reload()
}

/** The name of the zone in which times are shown. */
export const zoneName = () => (showsUtc ? 'UTC' : browserZone)

/** A moment as the clocks of that zone show it, such as 2026-05-04T05:00:00. */
export function wallTime(moment) {
  const at = new Date(moment)
  const shifted = new Date(at.getTime() - (showsUtc ? 0 : at.getTimezoneOffset() * 60_000))
  return shifted.toJSON()?.slice(0, -5) ?? ''
}

const day = (at) => wallTime(at).slice(0, -9)
const clock = (at) => wallTime(at).slice(-8)

/** A time from the API as plain text, to the minute. */
export const minute = (text) => (text ? `${day(text)} ${clock(text).slice(0, 5)}` : 'unknown time')

/** A time from the API, to the second. The tooltip has it in UTC. */
export function time(text, unknown = 'unknown') {
  if (!text || !wallTime(text)) return element('span', { class: 'note' }, unknown)
  return element('time', { datetime: text, title: text }, `${day(text)} ${clock(text)}`)
}

/** A time relative to now, such as "5 min ago" or "in 3 h". The tooltip has the full time. */
export function relative(text) {
  if (!text) return none()
  const ahead = Date.parse(text) - Date.now()
  const span = Math.abs(ahead) < 60_000 ? `<1${TIED}min` : duration(Math.abs(ahead), 1)
  return element('time', { datetime: text, title: `${minute(text)} (${text})` }, ahead > 0 ? `in ${span}` : `${span} ago`)
}

/** When a run is expected. A time that has passed reads "was due 3 h ago", or only "was due" in a narrow column. */
export function due(text, { isNarrow = false } = {}) {
  const shown = relative(text)
  if (Date.parse(text) <= Date.now()) shown.textContent = isNarrow ? 'was due' : `was due ${shown.textContent}`
  return shown
}

/** The time of day, to the minute. It has its date unless that is today. */
export const timeOfDay = (text) => element('time', { datetime: text, title: text }, day(new Date(text)) === day(new Date()) ? minute(text).slice(-5) : minute(text))

/** The current time of day. */
export const now = () => clock(new Date())

const MARKS = {
  OVERDUE: 'The run is still open beyond its time limit.',
  CUT_SHORT: 'The run was cancelled although it was scheduled or had exceeded a time limit.',
  LAUNCH_ONLY: 'The command only launched the work, and its exit code does not say how that ended.',
  BREAKER_OPEN: 'An action is paused because it failed too often.',
  AWAITING_EVIDENCE: 'The run has ended, and is waiting to be compared with other runs.',
  NO_HISTORY: 'The series has too few earlier runs for a baseline, so that requirement was not applied.',
  CANARY: 'A rollout chose this run. It gets the new version of its contract if it satisfies that version.',
  CASCADED: 'This run ended because its parent ended.',
  CONFLICT: 'The source sent contradictory events.',
  GAP: 'Some events from the source are missing.',
  GAP_IN_REPORTS: 'A report may have been lost while Finality could not receive any, so no action was started.',
  LEASE_LOST: 'Another worker took this run over.',
  BOUND_MET: 'The run reported more data than Finality keeps for one run.',
  QUARANTINED: 'The run is quarantined, and gets no outcome until it is released.',
  CLOSED: 'An operator closed this run before its result was known.',
  RERUN: 'This is a rerun. It counts as an attempt of the original run, and has no contract of its own.',
  STALE: 'The run was closed because it sent no event for too long.',
}

/** The explanation of a flag on a run. */
export const mark = (name) => MARKS[name] ?? ['This run has the flag ', element('code', {}, name), '.']

const VERDICTS = { UNMET: 'Not met', UNKNOWN: 'Unknown', ERROR: 'Cannot be evaluated' }
const MISSING = { MISSING: 'not reported', CONFLICT: 'contradictory' }

const UNIT_MS = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1, us: 1e-3, ns: 1e-6 }
const DURATION = /^(?:\d+(?:[mun]s|[dhms]))+$/
const MEASURED = /^(?:\d+(?:[mun]s|[dhms]))+(?= late$|, |$)/ // the duration in values such as "5s316ms late"

/** A duration as contracts write it, such as 1m30s324ms, in milliseconds. */
const millisecondsOf = (text) => [...text.matchAll(/(\d+)([mun]s|[dhms])/g)].reduce((sum, [, number, unit]) => sum + number * UNIT_MS[unit], 0)

/** The actual value of a requirement. A duration is rounded. If it then looks equal to its limit, the excess is added. */
export function found(actual, expected = '') {
  if (Object.hasOwn(MISSING, actual)) return MISSING[actual]
  const limit = expected.replace(/^<= ?/, '')
  if (!DURATION.test(actual) || !DURATION.test(limit)) return actual.replace(MEASURED, (text) => duration(millisecondsOf(text)))
  const [took, allowed] = [millisecondsOf(actual), millisecondsOf(limit)]
  return took > allowed && duration(took) === duration(allowed) ? `${duration(took)} (${duration(Math.max(took - allowed, 1), 1)} over)` : duration(took)
}

/** What a requirement expects, with a duration in the same words as in `found`. */
export const required = (expected) => expected.replace(/^(<= ?)(.+)$/, (whole, sign, limit) => (DURATION.test(limit) ? sign + duration(millisecondsOf(limit), 4) : whole))

/** The verdict on one requirement. */
export const verdict = (code) => VERDICTS[code] ?? code

const NAMES = { phase: 'Result', runTime: 'Run time', latency: 'Total time', deadline: 'Deadline', finishBy: 'Finish time', retries: 'Retries' }
const KINDS = { metrics: '', after: 'After ', followedBy: 'Followed by ', relative: 'Usual ', predicates: 'Condition ' }
const SIGNS = { '<=': 'at most', '>=': 'at least', '<': 'less than', '>': 'more than', '==': 'exactly', '!=': 'not' }
const SIGN = /([<>]=?|[=!]=) ?/g
const FIRST_SIGN = /^([<>]=?|[=!]=) ?/
const CODES = { SATISFIED: 'succeeded', VIOLATED: 'failed', EXPIRED: 'timed out', UNPROVEN: 'result unknown' }

/** Such as "Run time" for runTime, or "rows" for metrics.rows. */
export function requirementName(item) {
  if (Object.hasOwn(NAMES, item)) return NAMES[item]
  const [kind, ...rest] = item.split('.')
  return rest.length && Object.hasOwn(KINDS, kind) ? KINDS[kind] + rest.join('.') : item
}

function withoutCodes(item, text) {
  if (item === 'phase') return text.toLowerCase()
  return /^(after|followedBy)\./.test(item) ? text.replace(/^[A-Z]+\b/, (code) => CODES[code] ?? code) : text
}

/** What a requirement asks for, such as "at most 1 h". */
export const requiredValue = (item, expected) => withoutCodes(item, required(expected)).replace(item.startsWith('metrics.') ? SIGN : FIRST_SIGN, (_, sign) => `${SIGNS[sign]} `)

/** The value that a run had. */
export const actualValue = (item, actual, expected) => (actual === undefined ? 'unknown' : withoutCodes(item, found(actual, expected)))

/** An unmet requirement, such as "accuracy: 0.907, required at least 0.92". */
export function unmet({ expected, actual }, item) {
  const limit = expected?.[item]
  const value = `${requirementName(item)}: ${actualValue(item, actual?.[item], limit)}`
  return users(limit === undefined ? value : `${value}, required ${requiredValue(item, limit)}`)
}
