// What a run's contract required of it, with the unmet requirements first.

import { contractPath, partsOf, pathOf } from '../shared/api.js'
import { element, users } from '../shared/elements.js'
import { findingText } from '../shared/linked_runs.js'
import { badge } from '../shared/states.js'
import { actualValue, mark, minute, plural, requiredValue, requirementName, verdict } from '../shared/words.js'
import { below, lines, panel, titled } from './panel.js'

const SHOWN = 4 // Further requirements that were met are folded away.
const OTHER_RUN = { after: 'Earlier run: ', followedBy: 'Follow-up run: ', relative: 'Compared with the runs since ' }

function judged(state, item) {
  const code = state.delta[item]
  if (!code && item !== 'phase' && state.actual.phase === 'SKIPPED' && !Object.keys(state.delta).length) return badge('succeeded', 'Not required')
  if (!code) return badge('succeeded', 'Met')
  return state.due ? badge(code === 'UNMET' ? 'failed' : 'unproven', verdict(code)) : badge('running', 'Pending')
}

/** The value of an `after` requirement describes the earlier run, and not this one. */
function actualLine({ actual, expected, delta, judged_by: judgedBy }, item) {
  if (item.startsWith('after.') && actual[item]) return below(findingText({ finding: actual[item], is_met: !delta[item], key: judgedBy[item] }))
  return below('This run: ', users(actualValue(item, actual[item], expected[item])))
}

function requirement(state, item) {
  const expected = state.expected[item]
  const other = state.judged_by[item]
  const title = item === 'phase' && expected === 'SUCCEEDED' ? element('strong', {}, 'Must succeed')
    : [element('strong', {}, users(requirementName(item))), ': ', users(requiredValue(item, expected))]
  return [`requirement ${item}`, titled(title, judged(state, item)),
    actualLine(state, item),
    other ? below(OTHER_RUN[item.split('.')[0]], element('a', { href: pathOf(other) }, users(partsOf(other).id))) : null]
}

function requirementList(state) {
  if (state.state === 'missed') return lines([['requirement start', titled([element('strong', {}, 'Start'), ': ', minute(state.slot || state.created)], badge('missed', 'Not met')), below('This run: never started')]])
  const isOpen = (item) => Object.hasOwn(state.delta, item)
  const items = Object.keys(state.expected).toSorted((one, other) => isOpen(other) - isOpen(one))
  if (!items.length) return element('p', {}, 'No requirement is recorded for this run.')
  const shown = Math.max(SHOWN, items.filter(isOpen).length)
  const rows = items.map((item) => requirement(state, item))
  return [lines(rows.slice(0, shown)),
    rows.length > shown ? element('details', {}, element('summary', {}, `${plural(rows.length - shown, 'more requirement')} met`), lines(rows.slice(shown))) : null]
}

export function requirementPart(state) {
  const [contract] = state.contract
  return panel('contract', 'What was required', requirementList(state),
    state.marks.map((one) => element('p', { class: 'note' }, mark(one))),
    element('p', { class: 'note' }, ['', 'default'].includes(contract) ? 'It is not monitored, so it only has to succeed.'
      : element('a', { href: contractPath(partsOf(state.key).tenant, contract) }, 'View all requirements')))
}
