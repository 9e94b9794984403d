// The Slack channels and mail addresses that a team has chosen for a series or a contract, with their form and their test.

import { button, dataOf, isOperator } from './alerts.js'
import { ask, contractPath, Refused, seriesPath } from './api.js'
import { checkAudience, warnFirst } from './audience.js'
import { dialog, field } from './dialog.js'
import { element, notice, section, users } from './elements.js'
import { badge } from './states.js'
import { inTenant } from './tenant_choice.js'

const TEST_TIMEOUT_MS = 60_000
const KEPT = 30_000 // A page reloads whenever a run changes, which its destinations seldom do.
let loaded = null

const post = (operation, body, timeoutMs) => ask(`/destinations/${operation}`, { method: 'POST', body, timeoutMs })
const isOwn = (scope, { contract, series }) => !series && (Boolean(scope.contract) || !contract)

/** The destinations of a scope, which is a tenant with a series or a contract, or else the `Refused`. */
export async function loadDestinations(scope) {
  if (!loaded || Date.now() - loaded.at > KEPT) {
    const found = await post('show', scope).catch((error) => (error instanceof Refused && error.status !== 401 ? error : Promise.reject(error)))
    loaded = { found, at: Date.now() }
  }
  return loaded.found
}

/** Makes the next `loadDestinations` ask again, after a change elsewhere on the page. */
export function forgetDestinations() {
  loaded = null
}

function item(scope, row, session) {
  const { destination, contract, series, problem } = row
  return element('li', { 'data-key': `destination ${contract} ${series} ${destination}` },
    element('div', {}, element('strong', {}, users(destination)),
      isOwn(scope, row) ? null : element('span', { class: 'place' }, series ? ['For the series ', element('a', { href: seriesPath(scope.tenant, series) }, users(series))]
        : ['From the contract ', element('a', { href: contractPath(scope.tenant, contract) }, users(contract))]),
      problem ? element('div', {}, badge('failed', 'Not delivered'), ' ', users(problem)) : null),
    isOperator(session) ? element('div', { class: 'buttons' }, button('testDestination', 'Send a test', destination)) : null)
}

/** The section of a series' or a contract's page. found: the result of `loadDestinations`. */
export function destinationPart(scope, found, session) {
  if (found instanceof Refused) return found.status === 404 ? null : section('destinations', 'Destinations', notice('The destinations are unavailable', found.detail))
  const { allowed_channels: channels, allowed_domains: domains } = found
  const ofSeries = Object.entries(found.of_series ?? {}).flatMap(([series, names]) => names.map((destination) => ({ destination, series })))
  const destinations = [...found.destinations, ...ofSeries]
  const isOffered = channels.length + domains.length > 0
  const own = destinations.filter((row) => isOwn(scope, row)).map((row) => row.destination)
  const remark = !isOffered ? 'No Slack channel or mail domain can be chosen here. An administrator can allow them in the configuration.'
    : destinations.length ? 'Alerts go to these in addition to the receivers in the configuration.' : 'No channel or address is chosen, so alerts go only to the receivers in the configuration.'
  return section('destinations', 'Destinations', element('ul', { class: 'alerts card' }, destinations.map((row) => item(scope, row, session)),
    element('li', {}, element('div', { class: 'note' }, remark),
      isOperator(session) && (isOffered || own.length) ? element('div', { class: 'buttons' }, button('editDestinations', 'Edit destinations…', { own, channels, domains, version: found.version })) : null)))
}

/** The line that stands for that section while it is folded. */
export function destinationHint({ destinations = [] }) {
  const names = (rows) => users(rows.map((row) => row.destination).join(', '))
  const broken = destinations.filter((row) => row.problem)
  return broken.length ? badge('failed', ['Not delivered to ', names(broken)]) : destinations.length ? names(destinations) : 'None of its own'
}

/** What the buttons do, for `run`. `done` is called after each change. */
export const destinationActions = (scope, done) => ({
  editDestinations: (pressed) => {
    const { own, channels, domains, version } = dataOf(pressed)
    const allowed = (title, names) => (names.length ? element('p', { class: 'note' }, title, users(names.join(', '))) : null)
    const change = ({ notify }) => ({ ...scope, notify: notify.split(/[\s,]+/).filter(Boolean) })
    const send = (values) => post('set', { ...change(values), reason: values.reason, if_version: version })
    const refresh = () => {
      forgetDestinations()
      done()
    }
    dialog(inTenant([`Destinations of the ${scope.series ? 'series' : 'contract'} `, users(scope.series ?? scope.contract)], scope.tenant), [
      field('notify', 'Slack channels and mail addresses, one on each line', 'textarea', { rows: 4, maxlength: 3000, spellcheck: 'false', autocapitalize: 'off' }, own.join('\n')),
      allowed('Allowed channels: ', channels), allowed('Allowed mail domains: ', domains),
      field('reason', 'Reason (optional)', 'input', { maxlength: 200, autocomplete: 'off' }),
    ], 'Save', warnFirst((values) => checkAudience(change(values)), send), refresh, { onConflict: refresh })
  },
  testDestination: async (pressed, showProgress) => {
    showProgress('Sending a test…')
    const { accepted, answer } = await post('test', { tenant: scope.tenant, destination: dataOf(pressed) }, TEST_TIMEOUT_MS)
    forgetDestinations()
    done()
    if (!accepted) throw new Refused(0, `Test failed. ${answer}`)
    return `Test accepted. ${answer}`
  },
})
