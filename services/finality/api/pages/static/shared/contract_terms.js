// The parts of a contract in words, for the list of contracts and for the page of one.

import { pathOf, query } from './api.js'
import { attainedPercent } from './attainment.js'
import { element, users } from './elements.js'
import { count, relative, time } from './words.js'

const MISSED = 3 // runs

const listed = (pairs) => Object.entries(pairs).map(([name, value], at) => [at ? ', ' : '', element('code', {}, users(name)), ' ', users(value)])

const ESCAPE = /\[([*?[])]/g

/** The one name that a pattern matches, or the pattern itself if it has a wildcard. */
const shownPattern = (pattern) => (/[*?[]/.test(pattern.replace(ESCAPE, '')) ? pattern : pattern.replace(ESCAPE, '$1'))

/** The selector's members and labels as one list. */
export function selects({ labels, ...rest } = {}) {
  const names = ['job', 'series'].filter((member) => rest[member]).map((member) => [member, shownPattern(rest[member])])
  const all = { ...rest, ...Object.fromEntries(names), ...labels }
  return Object.keys(all).length ? listed(all) : 'Every run'
}

/** The first `most` requirements, and the number of the others. */
export function requirements({ targetState = {}, limits = {}, deadline, predicates = [], ...rest }, most = Infinity) {
  const { phase = 'SUCCEEDED', metrics = {} } = targetState
  const items = [
    element('li', {}, 'Ends as ', users([phase].flat().join(' or ').toLowerCase()), deadline ? ` within ${deadline}` : ''),
    Object.entries(metrics).map(([name, bound]) => element('li', {}, listed({ [name]: [bound].flat().join(' and ') }))),
    Object.entries(limits).map(([name, limit]) => element('li', {}, listed({ [name]: `at most ${limit}` }))),
    predicates.map((one) => element('li', {}, element('code', {}, users(one.name)), ': ', element('code', {}, users(one.cel)))), terms(rest),
  ].flat(2)
  return element('ul', { class: 'lacks' }, items.slice(0, most), items.length > most ? element('li', { class: 'note' }, `and ${items.length - most} more`) : null)
}

export function rules(expect) {
  const place = (...parts) => element('span', { class: 'place' }, ...parts)
  const lines = (expect.cron ?? expect.onCalendar)?.split('\n').map((line, at) => [at ? ' and ' : '', element('code', {}, users(line))])
  const interval = expect.successEvery ? ['A success at least every ', users(expect.successEvery)]
    : expect.startAt ? ['Every ', users(expect.every)] : ['A start at least every ', users(expect.every)]
  return [...(lines ?? interval), expect.dialect ? [' (', users(expect.dialect), ')'] : null, ' ', users(expect.zone ?? 'UTC'),
    expect.startAt ? place('From ', users(expect.startAt)) : null,
    expect.per === 'series' ? place('Each series must run') : null,
    expect.reports === 'end' ? place('Runs report only their end') : null,
    expect.finishBy ? place('Must finish by ', users(expect.finishBy)) : null,
    expect.holidays?.length ? place('Not on holidays: ', users(expect.holidays.join(', '))) : null,
    ...(expect.pauses ?? []).map((pause) => place('Paused from ', users(pause.from), pause.until ? [' until ', users(pause.until)] : null))]
}

export function schedule(runs) {
  if (!runs) return null
  return [element('span', { class: 'place' }, 'Next run: ', time(runs.next[0], 'none')),
    runs.missed.slice(0, MISSED).map((miss) => element('span', { class: 'place' }, 'Missed: ', element('a', { href: pathOf(miss.job) }, time(miss.slot)))),
    runs.minded ? null : element('span', { class: 'place' }, element('strong', { class: 'missed' }, 'Not monitored.'), ' Start ', element('code', {}, 'finality run validator'), '.')]
}

function terms({ relative = {}, after = [], followedBy = [] }) {
  const code = (text) => element('code', {}, users(text))
  return [
    Object.entries(relative).map(([name, one]) => element('li', {}, code(name), ' ', [one.atLeast && `at least ${one.atLeast}`, one.atMost && `at most ${one.atMost}`].filter(Boolean).join(' and '),
      one.of === 'previous' ? ' the previous run' : ` the median of the last ${one.last ?? 10} runs`)),
    after.map((one) => element('li', {}, 'Starts after ', code(one.series), one.tenant ? [' of tenant ', code(one.tenant)] : null, ' has met its contract ', one.within ? `within ${one.within}` : `in the same ${one.period ?? 'day'}`)),
    followedBy.map((one) => element('li', {}, 'Is followed by ', code(one.series), ` within ${one.within}`, one.when ? [' if ', code(one.when)] : null)),
  ]
}

/** What is left of an error budget, or null if no run has ended. */
export function budget(status) {
  if (status?.attained == null) return null
  const [left, burn] = [Math.max(0, status.remaining), status.burns.find((one) => one.firing)]
  return [element('span', { class: 'place' }, element('meter', { value: left, low: 0.25, optimum: 1, 'aria-label': 'Error budget left' }), ' ',
    status.remaining < 0 ? element('strong', { class: 'missed' }, 'The error budget is used up.') : `${Math.floor(100 * left)}% of the error budget is left.`),
  burn ? element('span', { class: 'place' }, element('strong', { class: 'missed' }, `Burning ${burn.rate} times too fast over ${burn.window}.`)) : null]
}

export function objective({ tenant, name, document: { spec }, objective: status }) {
  const jobs = (counted, text) => element('a', { href: `/jobs${query({ tenant, contract: name, counted, since: status.since, until: status.until })}` }, text)
  const figures = !status ? 'The figures are unavailable.' : status.attained === null ? 'No run has ended in this window.'
    : [`${attainedPercent(status)} so far: `, jobs('met', `${count(status.met)} met`), ', ', jobs('missed', `${count(status.missed)} not met`)]
  return [`${spec.objective.met} of runs over ${spec.objective.over}`, element('span', { class: 'place' }, figures), budget(status),
    status?.expected > status?.met + status?.missed ? element('span', { class: 'place' }, `The budget is sized for the ${count(status.expected)} scheduled runs of a full window.`) : null]
}

export function lastSelected({ last_selected: at = null }) {
  if (at === null) return null
  return ['Last selected run', at ? relative(at) : [element('strong', { class: 'missed' }, 'None yet.'), ' If the job has run since you applied this contract, check the selector.']]
}
