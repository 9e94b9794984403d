// Runs as rows of a table, the same on every page.

import { partsOf, pathOf } from './api.js'
import { element, table, users } from './elements.js'
import { isProblem, runBadge } from './states.js'
import { tenantAfter } from './tenants.js'
import { unmetTexts } from './wordings.js'
import { none, seconds, time, unmet } from './words.js'

export const HOST_LABELS = ['host', 'hostname', 'node']
const UNTELLING = ['default', 'run', 'canonical', 'script', 'expected'] // parts of keys

/** The host that a run reported, or "". */
export const hostOf = ({ labels = {} }) => HOST_LABELS.map((name) => labels[name]).find(Boolean) ?? ''

/** Whether Finality has created this run to stand for one that never started. */
export function isPlaceholder(key) {
  const { instance, id } = partsOf(key)
  return instance === 'expected' || id.startsWith('expected:')
}

/** Where a run comes from: its host, and the parts of its key that tell it from others. */
export function origin(job) {
  const { tenant, source, instance, kind, id } = partsOf(job.key)
  const isIdHidden = job.display_name === id || id.startsWith(`${job.display_name}@`) || isPlaceholder(job.key)
  const named = [isIdHidden ? null : id, kind, source, instance].filter((part) => part && !UNTELLING.includes(part))
  const parts = [hostOf(job) ? ['on ', users(hostOf(job))] : null, ...named.map(users), tenantAfter('tenant ', tenant)]
  return parts.filter(Boolean).map((part, at) => [at ? ' · ' : '', part])
}

/** Why a run needs attention, in one line. The API has no `details` for a run whose log entries have expired. */
export function cause(job) {
  if (job.late) return ['No run was reported in time. ', element('a', { href: pathOf(job.late) }, 'View the late run')]
  if (job.details) return users(job.unmet_wording ? job.details.replace(job.unmet[0], () => unmetTexts(job)[0]) : job.details)
  if (!isProblem(job.state)) return null
  const items = Object.keys(job.delta)
  const item = items.find((name) => name === 'deadline') ?? items.find((name) => name === 'phase') ?? items[0]
  return item === undefined ? null : [unmet(job, item), items.length > 1 ? `, and ${items.length - 1} more` : '']
}

const details = (job) => (cause(job) || job.excuse ? element('span', { class: 'cause' }, job.excuse ? element('strong', { title: job.excuse.reason }, 'Excused. ') : null, cause(job)) : null)

/** A run's duration, or its upper bound until the result is confirmed, or else null. */
export function durationOf({ duration_s: exact = null, max_duration_s: most = null }) {
  if (exact !== null) return seconds(exact)
  return most === null ? null : `up to ${seconds(Math.ceil(most))}`
}

const took = (job) => durationOf(job) ?? none()

/** A table of runs, which may belong to any series. */
export const jobTable = (caption, jobs) => table(caption, ['Run', 'Result', 'Details', 'Started', '#Duration'], jobs.map((job) => [job.key, [
  [element('a', { class: 'job', href: pathOf(job.key) }, users(job.display_name)), element('span', { class: 'place' }, origin(job))],
  runBadge(job), details(job), time(job.time), took(job),
]]), 'cards jobs')

const remarks = (job) => [details(job), job.attempts > 1 ? element('span', { class: 'tag' }, `Attempt ${job.attempts}`) : null,
  ['manual', 'backfill'].includes(job.labels.trigger) ? element('span', { class: 'tag' }, job.labels.trigger) : null].filter(Boolean)

/** A table of the runs of one series. placeOf: where a run ran, or "". Without any place, that column is left out. */
export function runTable(caption, jobs, placeHead, placeOf) {
  const hasPlaces = jobs.some(placeOf)
  const row = (job) => [job.key, [element('a', { class: 'job', href: pathOf(job.key) }, time(job.time)), runBadge(job),
    ...(hasPlaces ? [placeOf(job) ? users(placeOf(job)) : null] : []), remarks(job), took(job)]]
  return table(caption, ['Started', 'Result', ...(hasPlaces ? [placeHead] : []), 'Details', '#Duration'], jobs.map(row), 'cards runs')
}
