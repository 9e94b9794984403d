// A placement decision from left to right: the nodes that were filtered out, the scores of the others, and the result.

import { pathOf } from './api.js'
import { element, section, users } from './elements.js'
import { count, duration, plural, time } from './words.js'

const NAMED = 4 // nodes for each reason

export const cores = (value) => value.toLocaleString('en-US', { maximumFractionDigits: 2 })

/** A bar of a share from 0 to 1, with an optional mark. Its numbers are in the text beside it. */
export const bar = (share, mark = null) => element('svg', { class: 'meter', height: 14, 'aria-hidden': 'true' },
  element('rect', { class: 'whole', y: 2, width: '100%', height: 10, rx: 2 }),
  element('rect', { class: 'part', y: 2, width: `${100 * Math.min(share, mark ?? 1)}%`, height: 10, rx: 2 }),
  mark !== null && share > mark ? element('rect', { class: 'over', x: `${100 * mark}%`, y: 2, width: `${100 * (share - mark)}%`, height: 10 }) : null,
  mark === null ? null : element('line', { x1: `${100 * mark}%`, x2: `${100 * mark}%`, y1: 0, y2: 14 }))

const filtered = (group) => element('li', {},
  element('strong', {}, users(group.nodes.slice(0, NAMED).join(', ')), group.count > NAMED ? ` and ${count(group.count - NAMED)} more` : ''), ': ', users(group.reason))

function score(one, chosen) {
  const parts = [`outcomes ${one.outcomes}`, `health ${one.health ?? 'unknown'}`, `free ${one.free}`, one.topology === null ? '' : `topology ${one.topology}`]
  return element('li', {}, element(one.node === chosen ? 'strong' : 'span', {}, users(one.node)), bar(one.total / 100), element('span', {}, one.total.toFixed(0)),
    element('span', { class: 'note' }, parts.filter(Boolean).join(' · ')))
}

function result(row) {
  if (row.result === 'rejected') return element('strong', { class: 'missed' }, 'Rejected')
  return [{ bound: 'Bound to ', granted: 'Granted on ', advised: 'Advice: ' }[row.result], element('strong', {}, users(row.node || 'no node')),
    row.cluster ? element('span', { class: 'place' }, 'Cluster ', users(row.cluster)) : null,
    row.bound_to ? element('span', { class: 'place' }, 'The scheduler chose ', users(row.bound_to)) : null,
    row.bind_ms === null ? null : element('span', { class: 'place' }, `${duration(row.bind_ms)} after the decision`)]
}

const placement = (row) => element('li', { 'data-key': `placement ${row.tenant} ${row.id} ${row.at}` },
  element('div', { class: 'when' }, time(row.at), element('span', { class: 'place' }, row.job ? element('a', { href: pathOf(row.job) }, users(row.name)) : users(row.name)),
    element('span', { class: 'place' }, 'Tenant ', users(row.tenant), ` · ${cores(row.cpu)} CPU`),
    row.policies.length ? element('span', { class: 'place' }, 'Policies: ', users(row.policies.join(', '))) : null),
  element('div', { class: 'graph placed' },
    element('div', {}, row.filtered.length ? [`Filtered out, of ${plural(row.candidates, 'node')}:`, element('ul', {}, row.filtered.map(filtered))] : `${plural(row.candidates, 'node')}, and none was filtered out.`),
    element('div', {}, row.scores.length ? element('ul', { class: 'scores' }, row.scores.map((one) => score(one, row.node))) : 'No node remained.',
      row.remarks.map((remark) => element('p', { class: 'note' }, users(remark)))),
    element('div', {}, result(row))))

/** A section with these decisions, or nothing if there are none. */
export const placements = (title, rows) => (rows?.length ? section('placements', title, element('ol', { class: 'timeline card' }, rows.map(placement))) : null)
