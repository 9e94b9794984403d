// The runs and series that need a run, and whether it holds them up.

import { alertPath } from '../shared/alerts.js'
import { partsOf, Refused } from '../shared/api.js'
import { element, notice, users } from '../shared/elements.js'
import { downstreamList, downstreamTitle } from '../shared/linked_runs.js'
import { isProblem } from '../shared/states.js'
import { count } from '../shared/words.js'
import { panel } from './panel.js'

/** An alert can group series that failed independently, so this claims no cause. The dependencies show those. */
function sharedAlert(state, alerts) {
  const alert = alerts.find((one) => one.root?.job === state.key && !one.summary && !one.recovered && one.affected_count > 1)
  return alert ? element('p', {}, element('a', { href: alertPath(alert.id) }, element('strong', {}, `${count(alert.affected_count - 1)} more series`)),
    ` ${alert.affected_count === 2 ? 'is' : 'are'} in the same alert as this run.`) : null
}

/** links: the run's dependencies. The panel is null if there is nothing to say. */
export function waitingPart(state, links, series, alerts) {
  const hasProblem = isProblem(state.state)
  const affected = sharedAlert(state, alerts)
  if (links instanceof Refused) return hasProblem ? panel('waiting', 'What it holds up', affected, notice('The dependencies are unavailable', links.detail)) : null
  if (!links.needed_by.length && !hasProblem) return null
  const shared = series?.shared_with.length ? element('p', {}, 'The series is shared, so runs of ', users(series.shared_with.join(', ')), ' may wait for it.') : null
  const listed = links.needed_by.length || !shared ? downstreamList(links, partsOf(state.key).tenant, state.state) : null
  return panel('waiting', downstreamTitle(links, state.state), listed, affected, shared)
}
