// How the pages say figures, times and outcomes: each with its unit, and what is not known as unknown.

import { element, users } from './elements.js'

const TIED = '\u00a0' // a space at which no line ends
const two = (number) => String(number).padStart(2, '0')

/** A number of things. */
export const count = (number) => (number === null || number === undefined ? 'unknown' : number.toLocaleString('en-US'))

/** The number with its word. */
export const plural = (number, one, more = one + 's') => `${count(number)} ${number === 1 ? one : more}`

/** Milliseconds for people, in its two largest units. */
export function duration(ms) {
  if (ms === null || ms === undefined || Number.isNaN(ms)) return 'unknown'
  if (ms < 0) return '−' + duration(-ms)
  if (ms < 1000) return `${Math.round(ms)}${TIED}ms`
  if (ms < 60_000) return `${Math.floor(ms / 100) / 10}${TIED}s`
  const seconds = Math.floor(ms / 1000)
  const parts = [[Math.floor(seconds / 86400), 'd'], [Math.floor(seconds / 3600) % 24, 'h'], [Math.floor(seconds / 60) % 60, 'min'], [seconds % 60, 's']]
  const first = parts.findIndex(([number]) => number)
  return parts.slice(first, first + 2).filter(([number]) => number).map(([number, unit]) => `${number}${TIED}${unit}`).join(' ')
}

/** The time between two times of the API, "" when one is not known. */
export const between = (start, end) => (start && end ? duration(Date.parse(end) - Date.parse(start)) : '')

const day = (at) => `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())}`
const clock = (at) => `${two(at.getHours())}:${two(at.getMinutes())}:${two(at.getSeconds())}`

/** A time in the reader's zone, with the same in UTC behind it. text: as the API has it. */
export function time(text, unknown = 'unknown') {
  const at = new Date(text)
  if (!text || Number.isNaN(at.getTime())) return element('span', { class: 'note' }, unknown)
  const [utcDay, utcClock] = [at.toISOString().slice(0, -14), at.toISOString().slice(-13, -5)]
  if (at.getTimezoneOffset() === 0) {
    return element('time', { datetime: text }, `${utcDay} ${utcClock}`, ' ', element('span', { class: 'zone' }, 'UTC'))
  }
  const utc = utcDay === day(at) ? utcClock : `${utcDay} ${utcClock}`
  return element('time', { datetime: text }, `${day(at)} ${clock(at)}`, ' ', element('span', { class: 'utc' }, `${utc} UTC`))
}

/** The clock now, as short as it can be. */
export const now = () => clock(new Date())

/** What an outcome means, for who does not know the word yet. */
export const OUTCOMES = {
  SATISFIED: 'met its contract',
  VIOLATED: 'ended, and something is not met',
  EXPIRED: 'its deadline passed first',
  CANCELLED: 'was stopped',
  UNPROVEN: 'something is missing or contradictory',
}

const MARKS = {
  BREAKER_OPEN: 'an action against it rests after too many failures',
  CASCADED: 'ended because the job that it belongs to ended',
  CONFLICT: 'its source told two different things',
  GAP: 'revisions of its source are missing',
  LEASE_LOST: 'its worker lost it to another one',
  BOUND_MET: 'told more than is kept of one job',
  QUARANTINED: 'nothing is concluded from it until it is released',
  CLOSED: 'an operator closed it before its ending was known',
  STALE: 'it was closed because it had no event for too long',
}

/** An outcome, or the phase of a job that is open. */
export function outcome(job) {
  const known = job.outcome || 'OPEN'
  return element('span', { class: `outcome ${known.toLowerCase()}` }, known, job.outcome ? null : element('small', {}, ` ${job.phase}`))
}

/** What is to be known beside the outcome. */
export const mark = (name) => `${name}: ${MARKS[name] ?? 'see the manual'}`

const LACKS = { UNMET: 'not met', UNKNOWN: 'not known', ERROR: 'cannot be computed' }

const MISSING = { MISSING: 'missing', CONFLICT: 'contradictory' }

/** What a job shows of an item of its contract. */
export const found = (actual) => MISSING[actual] ?? actual

/** A duration such as 3h59m47s229ms491us in its three largest units; any other text as it is. */
const shortened = (text) => text.replace(/^((?:\d+(?:[mun]s|[dhms])){3})(?:\d+(?:[mun]s|s))+$/, '$1…')

/** What is owed of an item and what is shown of it, null where nobody says. */
export function term({ expected, actual }, item) {
  const owed = expected?.[item]
  if (owed === undefined) return null
  return actual?.[item] === undefined ? [users(owed), ' owed'] : [users(owed), ', is ', users(shortened(found(actual[item])))]
}

/** A verdict on one item of a contract. */
export const verdict = (code) => LACKS[code] ?? code
