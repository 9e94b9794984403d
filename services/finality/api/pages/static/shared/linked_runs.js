// What a run waited for, and what it holds up, from the run's `dependencies` in the API.

import { pathOf, seriesPath } from './api.js'
import { element, users } from './elements.js'
import { badge, isProblem } from './states.js'

const LISTED = 5
const OUTCOMES = { VIOLATED: 'It had failed.', FAILED: 'It had failed.', EXPIRED: 'It had timed out.', CANCELLED: 'It had been cancelled.', UNPROVEN: 'Its result is unknown.', MISSING: 'It has not been checked yet.' }

/** The finding about an upstream run, without the engine's names for outcomes. */
export function findingText({ finding, is_met: isMet, key }) {
  if (isMet) return 'It had succeeded in time.'
  if (!finding) return key ? 'It has not succeeded yet.' : 'It has not run yet.'
  if (Object.hasOwn(OUTCOMES, finding)) return OUTCOMES[finding]
  const words = finding.replace('SATISFIED', 'successful').replace('MISSING', 'unknown')
  if (words.startsWith('not ')) return `It was ${words}.`
  return /^(had|was) /.test(words) ? `It ${words}.` : `${words[0].toUpperCase()}${words.slice(1)}.`
}

function item(link, tenant, words, isWaiting = false) {
  const name = element('strong', {}, users(link.series))
  const isOwn = link.key || !link.series.includes('@')
  const href = link.key ? pathOf(link.key) : seriesPath(tenant, link.series)
  return element('li', {}, isOwn ? element('a', { href }, name) : name, ' ', isWaiting ? badge('overdue', 'Held up') : link.state ? badge(link.state) : null,
    element('span', { class: 'place' }, words))
}

function effect({ key, is_met: isMet, through, uses_another_run: usesAnother }, state) {
  if (usesAnother) return 'It needs this series, but is not held up: it does not depend on this particular run.'
  const source = through ? users(through) : 'this run'
  if (isMet) return ['It ran after ', source, ' had succeeded.']
  if (isMet === false) return ['It is unsuccessful too, because it needed ', source, ' to have succeeded first.']
  if (key) return ['It is waiting for ', source, '.']
  return through || state !== 'succeeded' ? ['Its next run needs ', source, ' to succeed first.'] : 'Its next run can use this result.'
}

export const upstreamList = (links, tenant) => element('ul', { class: 'lines' }, links.waited_for.map((link) => item(link, tenant, findingText(link))))

/** state: that of the run which the others need. */
export function downstreamList(links, tenant, state) {
  if (!links.needed_by.length) return element('p', {}, 'Nothing is known to wait for this run.')
  const ordered = links.needed_by.toSorted((one, other) => other.is_held_up - one.is_held_up)
  const items = ordered.map((link) => item(link, tenant, effect(link, state), !link.key && link.is_held_up))
  const rest = items.slice(LISTED)
  return [element('ul', { class: 'lines' }, items.slice(0, LISTED)),
    rest.length ? element('details', {}, element('summary', {}, `${rest.length} more`), element('ul', { class: 'lines' }, rest)) : null]
}

export const downstreamTitle = (links, state) => (isProblem(state) || links.needed_by.some((link) => link.is_held_up) ? 'What it holds up' : 'What waits for it')
