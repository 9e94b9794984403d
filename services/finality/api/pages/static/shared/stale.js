// Warns above the page while what it shows may be out of date or incomplete.

import { element, users } from './elements.js'
import { duration } from './words.js'

const HEADER = 'Finality-Stale-Seconds'
const INCOMPLETE_HEADER = 'Finality-Incomplete'

/** What the requests of the current refresh have shown, and what the page says until that refresh is done. */
let observed = null
let shown = { ageSeconds: 0, incomplete: '', failure: '' }
let delay = ''

const observe = (facts) => (observed = { ageSeconds: 0, incomplete: '', failure: '', ...observed, ...facts })

/** Notes what a successful response says about the age and the completeness of its data. */
export function noteResponse({ headers }) {
  const ageSeconds = Math.max(Number(headers.get(HEADER)), observed?.ageSeconds ?? 0)
  observe({ ageSeconds, incomplete: headers.get(INCOMPLETE_HEADER) ?? observed?.incomplete ?? '' })
}

/** Notes that the server could not provide a part of the page. */
export const noteFailure = (text) => observe({ failure: text })

/** Notes why the site certifies nothing, or '' if it works. */
export const noteDelay = (reason) => (delay = reason)

/** Starts a refresh, and forgets the requests since the last one. */
export const beginRefresh = () => (observed = null)

/** Ends a refresh. One that sent no request leaves the warnings as they are. */
export const endRefresh = () => (shown = observed ?? shown)

/** The sentence that says how far behind the results are, or ''. */
export function delayText() {
  if (delay) return `New reports get no results at the moment, so recent runs and failures are missing: ${delay}.`
  return shown.ageSeconds > 0 ? `Finality cannot refresh its results, so they are from ${duration(1000 * shown.ageSeconds)} ago, and newer runs are missing.` : ''
}

const healthLink = () => (document.body.matches('.page-sites') ? null : [' ', element('a', { href: '/sites' }, 'See Finality’s own health'), '.'])

/** Shows or clears the warning, and returns whether there is one. `lost` says why the whole page is old, if it is. */
export function showWarning(lost) {
  const sentences = lost ? [users(lost)] : [
    delayText() ? [users(delayText()), healthLink()] : null,
    shown.incomplete ? `This page may lack runs, because ${shown.incomplete}.` : null,
    shown.failure ? ['A part of this page could not be loaded: ', users(shown.failure)] : null,
  ].filter(Boolean)
  const warning = document.getElementById('stale')
  const fresh = element('p', {}, sentences.map((sentence, at) => [at ? ' ' : '', sentence]))
  if (warning.textContent !== fresh.textContent) warning.replaceChildren(...fresh.childNodes)
  warning.hidden = !sentences.length
  return !warning.hidden
}
