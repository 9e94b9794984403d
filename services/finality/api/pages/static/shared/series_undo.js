// Finds a series after its rename or deletion, and undoes either.

import { button, dataOf, isOperator } from './alerts.js'
import { ask, Refused, seriesPath } from './api.js'
import { dialog, field } from './dialog.js'
import { element, users } from './elements.js'
import { offer } from './monitor.js'
import { prefixed } from './prefix.js'
import { deletedPath, preview, renamedPath } from './series_controls.js'
import { inTenant } from './tenant_choice.js'

/** Whether a deleted series is the one that has, or once had, this name. */
export const isNamed = (series, tenant, name) => series.tenant === tenant && [series.name, ...series.former_names].includes(name)

/** Leaves the page of a renamed or deleted series, and then never returns. detail: the series' detail, or its `Refused`. */
export async function followSeries(tenant, name, detail) {
  const isDeleted = detail instanceof Refused && detail.status === 404 && (await ask('/series/deleted')).some((series) => isNamed(series, tenant, name))
  const newName = detail.series?.renamed_to
  if (!isDeleted && !newName) return
  location.replace(prefixed(isDeleted ? deletedPath(tenant, name) : renamedPath(tenant, newName, name)))
  await new Promise(() => {})
}

/** The offer to restore a deleted series, or null for a reader. */
export const restoreOffer = ({ tenant, name }, session, sentence) => (isOperator(session) ? offer(sentence, button('restore', 'Restore…', { tenant, name })) : null)

/** Lists what undoing would do, and then opens the series. `bodyOf` returns the request for the dialog's fields. */
function undo(title, verb, path, bodyOf, choice = null) {
  const place = element('div', { role: 'status' })
  const body = () => ({ ...bodyOf(), undo: true })
  const refresh = () => preview(place, path, body())
  choice?.addEventListener('change', refresh)
  refresh()
  dialog(inTenant(title, body().tenant), [choice, place], verb, () => ask(path, { method: 'POST', body: body() }), ({ tenant, name }) => location.assign(prefixed(seriesPath(tenant, name))))
}

export const undoActions = {
  restore: (pressed) => {
    const series = dataOf(pressed)
    undo(['Restore ', users(series.name), '?'], 'Restore', '/series/delete', () => series)
  },
  undoRename: (pressed) => {
    const { tenant, name, formerNames } = dataOf(pressed)
    const choice = field('former', 'Return to the name', 'select', {}, formerNames.map((former, value) => element('option', { value }, former)))
    undo(['Undo the rename to ', users(name), '?'], 'Undo the rename', '/series/rename', () => ({ tenant, name: formerNames[choice.lastChild.value], new_name: name }), choice)
  },
}
