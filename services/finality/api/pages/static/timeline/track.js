// Draws one series on the timeline: its runs as bars, with its slots, deadlines and pauses, and Finality's outages.

import { element } from '../shared/elements.js'
import { isProblem, STATES } from '../shared/states.js'
import { duration, minute } from '../shared/words.js'
import { axisMarks, shareOf } from './period.js'

const LANE = 26 // pixels
const MARGIN = 9 // above and below the lanes
const MAX_LANES = 6
const REACH = 14 // A click selects a run within this many pixels.
const BREAKS = { paused: 'Paused', retired: 'Retired', deleted: 'Deleted' }

const percent = (share) => `${share.toFixed(3)}%`

/** The start and the end of a run in milliseconds. An open run lasts until now. */
const spanOf = (run, view) => [Date.parse(run.start), Math.max(Date.parse(run.start), run.end ? Date.parse(run.end) : view.now)]

/** The hosts that get a lane each. With one host, or with very many, all runs share one lane. */
export function lanesOf(row) {
  const hosts = [...new Set(row.runs.map((run) => run.host))].sort()
  return hosts.filter(Boolean).length > 1 && hosts.length <= MAX_LANES ? hosts : ['']
}

const laneOf = (lanes, run) => Math.max(0, lanes.indexOf(run.host))

function extent(view, since, until) {
  const left = shareOf(view, since)
  return { x: percent(left), width: percent(Math.max(shareOf(view, until) - left, 0.001)) }
}

function upright(view, time, kind, top = 0, bottom = '100%') {
  if (!(time >= view.since && time <= view.until)) return null
  const x = percent(shareOf(view, time))
  return element('line', { class: kind, x1: x, x2: x, y1: top, y2: bottom })
}

const band = (view, period, kind, words) => element('rect', { class: kind, y: 0, height: '100%', ...extent(view, Date.parse(period.since), Date.parse(period.until)) },
  element('svg:title', {}, `${words} from ${minute(period.since)} to ${minute(period.until)}`))

/** What all rows have in common. */
const background = (view) => [
  axisMarks(view).map(({ time, isMidnight }) => upright(view, time, isMidnight ? 'midnight' : 'hour')),
  view.outages.map((outage) => band(view, outage, 'outage', 'Finality could not receive reports')),
  upright(view, view.now, 'now'),
]

function hint(run, row, view) {
  const [start, end] = spanOf(run, view)
  if (row.isSummedUp) return `${minute(run.start)} to ${minute(run.end).slice(-5)}, at worst: ${STATES[run.state][0].toLowerCase()}`
  return [STATES[run.state][0], minute(run.start), end > start ? duration(end - start) : '', run.host].filter(Boolean).join(' · ')
}

/** A problem is taller than a success, and a missed run is a diamond, so that no state depends on colour alone. */
function bar(run, row, view, lanes) {
  const [start, end] = spanOf(run, view)
  const middle = MARGIN + laneOf(lanes, run) * LANE + LANE / 2 - 1
  const height = isProblem(run.state) ? 15 : run.state === 'cancelled' ? 2 : 7
  const emphasis = run.key === view.selected ? 'selected' : view.linked.has(run.key) ? 'linked' : ''
  const place = extent(view, start, end)
  const isDiamond = run.state === 'missed' && !row.isSummedUp
  const shape = isDiamond
    ? element('svg', { x: place.x, y: middle }, element('path', { d: 'M0 -7L6 0L0 7L-6 0z' }))
    : element('rect', { ...place, y: middle - height / 2, height })
  const halo = emphasis && element('rect', { class: `halo ${emphasis}`, ...place, y: middle - 3, height: 6 })
  return element('g', { class: `bar ${run.state}`, 'data-run': run.key }, element('svg:title', {}, hint(run, row, view)), halo || null, shape)
}

function deadline(run, view, lanes) {
  const top = MARGIN + laneOf(lanes, run) * LANE
  return upright(view, Date.parse(run.deadline), 'deadline', top + 4, top + LANE - 6)
}

/** The drawing of a row. Problems are drawn last, so that no success hides one. */
export function track(row, view) {
  const lanes = lanesOf(row)
  const height = lanes.length * LANE + 2 * MARGIN
  const runs = row.runs.toSorted((one, other) => isProblem(one.state) - isProblem(other.state))
  return element('svg', { height, class: row.isSummedUp ? 'summed' : null, 'aria-hidden': 'true' },
    row.pauses.map((pause) => band(view, pause, `pause ${pause.kind}`, `${BREAKS[pause.kind]}, so no run is expected`)),
    background(view),
    row.slots.map((slot) => upright(view, Date.parse(slot), 'slot', height - 6, height)),
    row.runs.map((run) => deadline(run, view, lanes)),
    runs.map((run) => bar(run, row, view, lanes)))
}

/** The labels of the time axis. Those at the very edges would be cut off. */
export const axis = (view) => element('svg', { height: 22, 'aria-hidden': 'true' },
  axisMarks(view).filter(({ time }) => shareOf(view, time) > 3 && shareOf(view, time) < 97).map(({ time, label, isMidnight }) =>
    element('text', { class: isMidnight ? 'midnight' : null, x: percent(shareOf(view, time)), y: 15, 'text-anchor': 'middle' }, label)))

/** The run that a click on a row's drawing means, or undefined. A problem wins over a success that is about as near. */
export function runAt(row, view, box, { clientX, clientY }) {
  const lanes = lanesOf(row)
  const lane = Math.max(0, Math.min(lanes.length - 1, Math.floor((clientY - box.top - MARGIN) / LANE)))
  const distance = (run) => {
    const [left, right] = spanOf(run, view).map((time) => box.left + (shareOf(view, time) * box.width) / 100)
    return Math.max(left - clientX, clientX - right, 0) - (isProblem(run.state) ? 2 : 0)
  }
  return row.runs.filter((run) => laneOf(lanes, run) === lane && distance(run) <= REACH).sort((one, other) => distance(one) - distance(other))[0]
}

const sample = (...parts) => element('svg', { width: 18, height: 18 }, parts)
const sampleBar = (state, height) => sample(element('g', { class: `bar ${state}` }, element('rect', { x: 3, width: 12, y: 9 - height / 2, height })))
const sampleLine = (kind, top) => sample(element('line', { class: kind, x1: 9, x2: 9, y1: top, y2: 17 }))
const sampleBand = (kind) => sample(element('rect', { class: kind, width: 18, height: 18 }))

/** All kinds of break look alike, so the legend names those that the chart has. */
const breakWords = (chart) => Object.entries(BREAKS).filter(([kind]) => chart.querySelector(`rect.pause.${kind}`))
  .map(([, word], at) => (at ? word.toLowerCase() : word)).join(' or ')

/** The legend, with only the symbols that the drawn chart has. */
export const key = (chart) => element('p', { class: 'key chart-key', 'aria-hidden': 'true' }, [
  ['.bar.succeeded', sampleBar('succeeded', 7), 'Succeeded'],
  ['.bar:is(.failed, .expired)', sampleBar('failed', 15), 'Failed or timed out'],
  ['.bar.missed', sample(element('g', { class: 'bar missed' }, element('path', { d: 'M9 2l6 7l-6 7l-6 -7z' }))), 'Missed (never started)'],
  ['.bar.overdue', sampleBar('overdue', 15), 'Overdue'],
  ['.bar.unproven', sampleBar('unproven', 15), STATES.unproven[0]],
  ['.bar.running', sampleBar('running', 7), 'Running'],
  ['.bar.cancelled', sampleBar('cancelled', 2), 'Cancelled'],
  ['line.slot', sampleLine('slot', 11), 'Expected start'],
  ['line.deadline', sampleLine('deadline', 1), 'Deadline'],
  ['line.now', sampleLine('now', 1), 'Now'],
  ['rect.pause', sampleBand('pause'), breakWords(chart)],
  ['rect.outage', sampleBand('outage'), 'Finality was down'],
].filter(([selector]) => chart.querySelector(selector)).map(([, ...parts]) => element('span', {}, parts)))
