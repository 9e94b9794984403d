// The miss rate of each value of a label over time. A cell with misses links to its runs.

import { element, users } from './elements.js'
import { count, minute, plural } from './words.js'

const STEPS = [[0.5, '50% or more'], [0.25, '25–50%'], [0.1, '10–25%'], [0, 'under 10%']]

const levelOf = (missed, jobs) => (missed ? STEPS.length - STEPS.findIndex(([least]) => missed / jobs >= least) : 0)
const sum = (numbers) => numbers.reduce((total, one) => total + one, 0)

/** pathOf(value, since, until) gives the URL of the runs. Keyboard users reach them through the row's link. */
export function heatMap({ label, times, rows, more }, pathOf) {
  if (!rows.length) return element('p', {}, 'No run with a known end has the label ', users(label), '.')
  const cell = (row, at) => {
    const [jobs, missed] = [row.jobs[at], row.missed[at]]
    const title = `${minute(times[at])}: ${jobs ? `${count(missed)} of ${plural(jobs, 'run')} had a problem` : 'no runs'}`
    const attributes = { class: jobs ? `cell heat-${levelOf(missed, jobs)}` : 'cell', title }
    return missed ? element('a', { ...attributes, href: pathOf(row.value, times[at], times[at + 1]), tabindex: '-1' }) : element('span', attributes)
  }
  return [
    element('div', { class: 'heat' },
      rows.map((row) => [
        element('a', { href: pathOf(row.value, times[0], times.at(-1)) }, users(row.value || '(empty)')),
        element('div', { class: 'cells', 'aria-hidden': 'true' }, row.jobs.map((_, at) => cell(row, at))),
        element('span', { class: 'note' }, `${count(sum(row.missed))} of ${count(sum(row.jobs))}`),
      ]),
      element('div', { class: 'axis note' }, element('span', {}, minute(times[0])), element('span', {}, minute(times.at(-1))))),
    element('p', { class: 'key' }, 'Runs with a problem:',
      [['cell', 'no runs'], ['cell heat-0', 'none'], ...STEPS.toReversed().map(([, text], at) => [`cell heat-${at + 1}`, text])]
        .map(([kind, text]) => element('span', {}, element('span', { class: kind }), text))),
    more ? element('p', { class: 'note' }, `Not shown: ${plural(more, 'more value')} with as many problems or fewer.`) : null,
  ]
}
