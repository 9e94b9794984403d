// The charts and the calendar of a series.

import { calendar, chart } from '../shared/charts.js'
import { element, section, users } from '../shared/elements.js'
import { legend } from '../shared/states.js'
import { count, seconds } from '../shared/words.js'

const METRICS = 8 // charts
const SHOWN = 2 // The other charts are folded away.
const UNCHARTED = /_at$|^finality\.|^exit_code$/ // Points in time and codes make no useful chart.

/** The chart of the duration, and then those of the metrics, starting with the ones that have a bound. */
function chartsOf(limits, jobs) {
  const runs = jobs.toReversed()
  const limited = limits.filter((limit) => limit.item.startsWith('metrics.')).map((limit) => limit.item.slice('metrics.'.length))
  const metrics = [...new Set([...limited, ...jobs.flatMap((job) => Object.keys(job.metrics)).filter((metric) => !UNCHARTED.test(metric))])]
  const times = limits.filter((limit) => !limit.item.startsWith('metrics.'))
    .map(({ item, value }) => ({ value, label: `${item === 'deadline' ? 'Deadline' : 'Limit'} ${seconds(value)}` }))
  const metricChart = (metric) => chart(users(metric), runs, (job) => (Object.hasOwn(job.metrics, metric) ? Number(job.metrics[metric]) : null),
    limits.filter((limit) => limit.item === `metrics.${metric}`).map(({ value, text }) => ({ value, label: `Required ${text}` })))
  const charts = [chart('Duration', runs, (job) => job.duration_s, times, true), ...metrics.slice(0, METRICS).map(metricChart)].filter(Boolean)
  return { charts, metricCount: metrics.length }
}

/** Returns the section that stands beside the runs, and the one with what does not fit there, or null. */
export function historyParts({ days, zone, limits }, jobs) {
  const { charts, metricCount } = chartsOf(limits, jobs)
  const figures = [...charts, calendar(days, zone)]
  const rest = figures.slice(SHOWN)
  return {
    shown: section('history', 'History', figures.slice(0, SHOWN),
      element('div', { class: 'below' }, legend(jobs), charts.length ? element('p', { class: 'note' }, `Charts show ${jobs.length > 1 ? `the last ${count(jobs.length)} runs` : 'the only run'}.`) : null)),
    rest: rest.length ? section('more-history', rest.length > 1 ? 'More charts' : 'Calendar', element('div', { class: 'near' }, rest),
      metricCount > METRICS ? element('p', { class: 'note' }, `Only ${METRICS} of ${metricCount} metrics have a chart.`) : null) : null,
  }
}
