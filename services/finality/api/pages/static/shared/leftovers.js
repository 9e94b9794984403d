// The overview's pointers to what no list of runs shows: rejected records and deleted series.

import { isOperator } from './alerts.js'
import { ask, Refused } from './api.js'
import { element, notice } from './elements.js'
import { plural, relative } from './words.js'

const KEPT_MS = 60_000
const TIMEOUT_MS = 3000 // The overview must not wait long for these.
const RECENT_MS = 86_400_000

/** @typedef {{ letters: { at: string, needs_repair: boolean }[], deleted: unknown[] }} Leftovers */

/** @type {Leftovers} */
let known = { letters: [], deleted: [] }
let loadedAt = 0

/**
 * Returns a list, or its last known content if the request fails.
 * @template Row
 * @param {string} path
 * @param {Row[]} before
 * @returns {Promise<Row[]>}
 */
const listOr = (path, before) => ask(path, { timeoutMs: TIMEOUT_MS, isOptional: true })
  .catch((error) => (error instanceof Refused && error.status !== 401 ? before : Promise.reject(error)))

/**
 * @param {{ role?: string }} session
 * @returns {Promise<Leftovers>}
 */
export async function loadLeftovers(session) {
  if (Date.now() - loadedAt > KEPT_MS) {
    const [letters, deleted] = await Promise.all([isOperator(session) ? listOr('/dead-letters', known.letters) : [], listOr('/series/deleted', known.deleted)])
    known = { letters, deleted }
    loadedAt = Date.now()
  }
  return known
}

/** @param {Leftovers} leftovers */
export function rejectedNotice({ letters }) {
  const latest = letters.find((letter) => letter.needs_repair && Date.now() - Date.parse(letter.at) < RECENT_MS)
  return latest ? notice('Records have been rejected', ['Finality could not process them, so their runs may go unnoticed. The latest was rejected ',
    relative(latest.at), '. ', element('a', { href: '/rejected' }, 'See the rejected records')]) : null
}

/** @param {Leftovers} leftovers */
export const deletedLink = ({ deleted }) => (deleted.length
  ? element('p', { class: 'note' }, element('a', { href: '/deleted' }, plural(deleted.length, 'deleted series', 'deleted series')))
  : null)
