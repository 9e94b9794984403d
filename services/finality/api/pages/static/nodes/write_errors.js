// A heat map of failed writes, with a row for each node and a column for each series. A cell links to its latest run.

import { pathOf } from '../shared/api.js'
import { element, users } from '../shared/elements.js'
import { count, plural } from '../shared/words.js'

const levelOf = (errors) => Math.min(String(errors).length, 4)

export function writeErrorMap({ nodes, series, cells, more }) {
  const cell = (node, name) => {
    const found = cells.find((one) => one.node === node && one.series === name)
    if (!found) return element('span', { class: 'cell' })
    const codes = Object.entries(found.codes).map(([code, errors]) => `${count(errors)} ${code}`).join(', ')
    const title = `${plural(found.errors, 'failed write')} in ${plural(found.jobs, 'run')}${codes ? `: ${codes}` : ''}`
    return element('a', { class: `cell heat-${levelOf(found.errors)}`, href: pathOf(found.example), title, 'aria-label': title }, count(found.errors))
  }
  return element('div', { class: 'card matrix' },
    element('table', {},
      element('caption', {}, 'The node agent counts failed writes, also in runs that succeeded.'),
      element('thead', {}, element('tr', {}, element('th', { scope: 'col' }, 'Node'), series.map((name) => element('th', { scope: 'col' }, users(name))))),
      element('tbody', {}, nodes.map((node) => element('tr', {},
        element('th', { scope: 'row' }, users(node || '(unknown)')), series.map((name) => element('td', {}, cell(node, name))))))),
    more ? element('p', { class: 'note' }, `Not shown: ${plural(more, 'failed write')} on other nodes or in other series.`) : null)
}
