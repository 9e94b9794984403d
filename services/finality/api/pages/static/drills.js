// Failover drills: how long each took, and what got worse.

import { ask } from './shared/api.js'
import { element, section, table, users } from './shared/elements.js'
import { run } from './shared/run.js'
import { count, duration, plural, time } from './shared/words.js'

const SHOWN = 40 // the number of recent drills in the chart
const HIGH = 120 // pixels

const FIGURES = {
  recovery_ms: 'recovery time',
  pause_ms: 'longest pause of outcomes',
  stranded: 'records only at the old site',
  fault_ms: 'time from the fault to the failover command',
  led_ms: 'time until every partition had a leader',
  certified_ms: 'time to the first certified entry',
  missed: 'unreplicated records',
  missed_ms: 'time span of the unreplicated records',
  unread: 'records never read',
  lost: 'records lost',
}

/** A bar for each drill, oldest first. A dashed outline marks a drill whose recovery time is unknown. */
function trend(scenario, drills) {
  const rows = drills.filter((drill) => drill.scenario === scenario).slice(0, SHOWN).reverse()
  const known = rows.map((row) => row.recovery_ms).filter((ms) => ms !== null)
  const most = known.length ? Math.max(...known, 1) : null
  const step = 100 / Math.max(rows.length, 12)
  const bars = rows.map((row, at) => {
    const high = row.recovery_ms === null ? HIGH : Math.max((HIGH * row.recovery_ms) / most, 2)
    const kind = row.recovery_ms === null ? 'none' : row.worse.length ? 'worse' : 'usual'
    return element('rect', { class: kind, x: `${at * step}%`, y: 20 + HIGH - high, width: `${0.75 * step}%`, height: high })
  })
  return element('figure', { class: 'card' },
    element('figcaption', {}, element('strong', {}, users(scenario))),
    element('svg', { class: 'trend', height: HIGH + 22, role: 'img', 'aria-label': `${plural(rows.length, 'drill')}, oldest first; the longest known recovery time is ${duration(most)}. The table below lists them.` },
      element('line', { class: 'grid', x1: 0, x2: '100%', y1: 20, y2: 20 }),
      element('text', { class: 'label', x: 0, y: 14 }, duration(most)),
      bars,
      element('line', { class: 'base', x1: 0, x2: '100%', y1: 20 + HIGH, y2: 20 + HIGH })))
}

const legend = () => element('p', { class: 'legend' }, element('span', { class: 'usual' }, 'Normal'), element('span', { class: 'worse' }, 'Regression'), element('span', { class: 'none' }, 'Unknown'))

const worse = (drill) => (drill.worse.length
  ? element('ul', { class: 'lacks' }, drill.worse.map((name) => element('li', {}, element('strong', { class: 'missed' }, users(FIGURES[name] ?? name)))))
  : 'None')

function draw(unsorted) {
  const drills = unsorted.toSorted((one, other) => other.began.localeCompare(one.began))
  if (!drills.length) {
    return element('div', { class: 'empty card' }, element('p', {}, element('strong', {}, 'No drill has run yet.')),
      element('p', {}, 'A drill causes a site failure on purpose and measures the failover. Start one with ', element('code', {}, 'finality drills run'), '.'))
  }
  const rows = drills.map((drill) => [drill.id, [drill.report ? element('a', { href: drill.report }, time(drill.began)) : time(drill.began), users(drill.scenario), element('span', { class: drill.verdict === 'met' ? '' : 'bad' }, users(drill.verdict === 'missed' ? 'not met' : drill.verdict)), duration(drill.recovery_ms), count(drill.stranded), worse(drill)]])
  return [
    section('trend', 'Recovery time',
      element('p', {}, 'The time from the fault, or from the start of a switchover, until every partition has published the outcome of a run that was reported after that. The oldest drill is on the left. The time is unknown for a drill without a takeover, and for the reports of earlier releases.'),
      element('div', { class: 'near' }, [...new Set(drills.map((drill) => drill.scenario))].sort().map((name) => trend(name, drills))),
      legend()),
    section('all', 'All drills', table('Newest first', ['Started', 'Scenario', 'Targets', '#Recovery time', '#Records only at the old site', 'Regressions'], rows)),
  ]
}

run({ load: () => ask('/drills'), draw, concerns: () => false })
