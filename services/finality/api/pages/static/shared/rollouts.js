// Contract rollouts and the consumers of bundles, for the pages of contracts.

import { button, dataOf, isOperator } from './alerts.js'
import { ask, contractPath, pathOf } from './api.js'
import { element, facts, users } from './elements.js'
import { badge } from './states.js'
import { tenantAfter } from './tenants.js'
import { count, plural, relative } from './words.js'

const STATES = {
  running: ['running', 'Rolling out'],
  promoted: ['succeeded', 'Promoted'],
  'rolled-back': ['failed', 'Rolled back'],
  aborted: ['cancelled', 'Aborted'],
  superseded: ['cancelled', 'Superseded'],
}
const SHOWN = 7 * 86_400_000 // milliseconds after its end
const CARDS = 2
const SILENT = 300_000

const contractLink = (row) => element('a', { href: contractPath(row.tenant, row.name) }, users(row.name))
const isRecent = (row) => !row.ended_ms || Date.now() - row.ended_ms < SHOWN
const ago = (ms) => relative(new Date(ms).toISOString())
const place = (...parts) => element('span', { class: 'place' }, ...parts)
const seconds = (value) => (value === null ? 'unknown' : `${count(value)}\u00a0s`)

function misses({ runs, stable_missed: stable, new_missed: tried }, tolerance) {
  const most = Math.max(stable, tried, 1)
  const bar = (name, missed) => element('div', {}, element('meter', { value: missed / most, low: 0.0001, high: 0.0002, optimum: 0, 'aria-label': `Problems under the ${name} version` }),
    ` ${count(missed)} under the ${name} version (${(100 * missed / Math.max(runs, 1)).toFixed(1)}%)`)
  return [bar('stable', stable), bar('new', tried), place(`Both versions were evaluated on the same ${plural(runs, 'run')}. The tolerance is ${tolerance} points.`)]
}

function step({ plan, percent, measurement: found }) {
  const runs = found?.step_started_ms === plan.step_started_ms ? found.step_runs : 0
  return [element('progress', { value: runs, max: plan.step_runs, 'aria-label': 'Runs in this step' }), ` ${count(runs)} of ${plural(plan.step_runs, 'run')} at ${percent}%`,
    place('One run is enough once the time for the step is over, which is ', ago(plan.step_started_ms + 1000 * plan.step_seconds), '.'),
    Date.now() - (found?.at_ms ?? plan.started_ms) > SILENT ? place(element('strong', { class: 'missed' }, 'No recent evaluation.'), ' Check that the validator is running.') : null]
}

function rollout(row, session) {
  const { plan, measurement: found } = row
  const isRunning = row.state === 'running'
  const isHeld = isRunning && Boolean(found?.hold)
  const example = (miss) => element('li', {}, /\/expected[/:]/.test(miss.key) ? null : [element('a', { href: pathOf(miss.key) }, users(miss.key)), ': '], users(miss.reason))
  return element('article', { class: 'card', 'data-key': `rollout ${row.tenant}/${row.name}/${plan.started_ms}` },
    element('h2', {}, 'Rollout of ', contractLink(row), place(tenantAfter(' · tenant ', row.tenant))),
    facts([
      ['State', isHeld ? badge('overdue', 'Waiting for a person') : badge(...STATES[row.state]), place('Started ', ago(plan.started_ms), ' by ', users(plan.by)),
        isRunning ? null : place('Ended ', ago(row.ended_ms), ' by ', users(row.ended_by), ': ', users(row.reason))],
      ['Steps', plan.steps.map((one, at) => [at ? ', ' : '', one === row.percent ? element('strong', { 'aria-current': 'step' }, `${one}%`) : `${one}%`]),
        place('From version ', element('code', {}, row.stable_version), ' to ', element('code', {}, row.new_version))],
      isHeld ? ['Decision', 'It does not advance by itself, because ', users(found.hold), '.', place('If that is intended, take it through the remaining steps. Otherwise abort it.')] : null,
      isRunning && !isHeld ? ['Current step', step(row)] : null,
      found ? ['Problems', misses(found, plan.tolerance)] : null,
      found ? ['p95 duration', `${seconds(found.canary_p95_seconds)} in ${plural(found.canary_runs, 'canary run')}, ${seconds(found.other_p95_seconds)} in the others`] : null,
    ]),
    found?.new_misses.length ? [element('h3', {}, 'Latest runs that fail only the new version'), element('ul', { class: 'lacks' }, found.new_misses.map(example))] : null,
    found?.notes.map((line) => element('p', { class: 'note' }, 'Note: ', users(line), '.')),
    isRunning && isOperator(session) ? element('p', { class: 'buttons' },
      button('rollout', row.percent === plan.steps.at(-1) ? 'Apply the new version' : 'Go to the next step', [row.tenant, row.name, 'promote']),
      button('rollout', 'Abort', [row.tenant, row.name, 'abort'])) : null)
}

function consumers(rows) {
  const line = (row) => element('li', { 'data-key': `consumer ${row.tenant}/${row.id}` }, row.current ? badge('succeeded', 'Current') : badge('overdue', 'Outdated'), ' ',
    users([row.id.slice(0, 8), ...Object.entries(row.labels).map((pair) => pair.join('='))].join(' ')),
    place('Revision ', users(row.revision || 'none'), tenantAfter(' · tenant ', row.tenant), ' · seen ', ago(row.seen_ms), row.error ? [' · ', users(row.error)] : null))
  return element('article', { class: 'card', 'data-key': 'consumers' }, element('h2', {}, 'Bundle consumers'), element('ul', { class: 'lacks' }, rows.map(line)))
}

/** The cards of the running and the recent rollouts. */
export const rolloutCards = (rows, session) => rows.filter(isRecent).map((row) => rollout(row, session))

/** Cards for the most urgent rollouts, and links to the others. */
export function rolloutSummary({ rollouts }, session) {
  const urgency = (row) => (row.state !== 'running' ? 0 : row.measurement?.hold ? 2 : 1)
  const rows = rollouts.filter(isRecent).sort((one, other) => urgency(other) - urgency(one))
  return [rolloutCards(rows.slice(0, CARDS), session), rows.length > CARDS ? element('details', { class: 'card' }, element('summary', {}, plural(rows.length - CARDS, 'more rollout')),
    element('ul', { class: 'lacks' }, rows.slice(CARDS).map((row) => element('li', {}, urgency(row) === 2 ? badge('overdue', 'Waiting for a person') : badge(...STATES[row.state]), ' ', contractLink(row))))) : null]
}

/** The card of the consumers, if there are any. */
export const consumerCard = (status) => (status.consumers.length ? consumers(status.consumers) : null)

/** The action of the two buttons. `done` reloads the page's data. */
export const changeRollout = (done) => async (pressed) => {
  await ask(`/rollouts/${dataOf(pressed).map(encodeURIComponent).join('/')}`, { method: 'POST' })
  await done()
}
