// The rules in the form of a monitor that can be switched on and off: a run on each host, the run time, and metric bounds.

import { field } from './dialog.js'
import { element, users } from './elements.js'

export const NONE = 'none' // the value that removes a term
const LINE = { autocomplete: 'off', spellcheck: 'false', autocapitalize: 'off' }

/** A checkbox with an optional value. `change` returns the value to send, with a further bound if one is given, or '' while the rule is as it was. */
function rule(label, present, offered, valueLabel = '') {
  const box = element('input', { type: 'checkbox', checked: Boolean(present) })
  const input = valueLabel ? element('input', { ...LINE, maxlength: 240, value: present || offered, 'aria-label': valueLabel }) : null
  input?.addEventListener('input', () => (box.checked = Boolean(input.value.trim())))
  return {
    row: element('li', {}, element('label', {}, box, element('span', {}, label)), input),
    change(addition = '') {
      const shown = box.checked ? input?.value.trim() ?? (present || offered) : ''
      const value = [shown, addition].filter(Boolean).join(' and ')
      return value === present ? '' : value || NONE
    },
  }
}

/** Reads a text such as `rows >= 100, rows < 9,000, errors == 0`. The API explains what is wrong with a bound. */
function boundsIn(text) {
  const bounds = new Map()
  for (const part of text.split(/(?<!\d),|,(?!\d{3}\b)/).filter((one) => one.trim())) {
    const [, name, bound] = /^\s*([^\s<>=!≤≥≠]*)(.*)$/.exec(part)
    bounds.set(name, bounds.has(name) ? `${bounds.get(name)} and ${bound}` : bound)
  }
  return bounds
}

/**
 * `show` lists the rules that a proposal has, switched on, and those that it offers, switched off. `values` returns the
 * request's fields for the rules that the user has changed. `chosenSplit` is a label that is on from the start.
 */
export function optionalRules(chosenSplit = '') {
  const list = element('ul', { class: 'rules' })
  const further = field('bounds', 'Further metric bounds, separated by commas', 'input', { ...LINE, maxlength: 2000, placeholder: 'such as errors == 0' })
  let split = null
  let runTime = null
  let metrics = []

  return {
    element: element('fieldset', {}, element('legend', {}, 'Further rules apply only if they are selected'), list, further),
    show(found) {
      const offered = found.offered_split?.label ?? ''
      const labels = offered || found.split_by.join(', ')
      if (labels && !split) { // A schedule that the user enters can reveal the hosts.
        split = rule(['Expect a run on each ', users(labels)], offered ? '' : labels, offered)
        list.prepend(split.row)
      }
      if (runTime) return
      runTime = rule('Longest run time', found.run_time, found.offered_run_time, 'Limit of the run time')
      metrics = Object.keys({ ...found.metrics, ...found.offered_metrics }).sort().map((name) =>
        [name, rule(['Metric ', users(name)], Object.hasOwn(found.metrics, name) ? found.metrics[name] : '', found.offered_metrics[name], `Bound of ${name}`)])
      list.append(runTime.row, ...metrics.map(([, one]) => one.row))
    },
    values() {
      const splitChange = split?.change() ?? ''
      const bounds = boundsIn(further.lastChild.value)
      const changed = metrics.map(([name, one]) => [name, one.change(bounds.get(name))]).filter(([, bound]) => bound)
      return {
        split_by: chosenSplit && splitChange === NONE ? '' : splitChange || chosenSplit,
        run_time: runTime?.change() ?? '',
        metrics: Object.fromEntries([...bounds, ...changed]),
      }
    },
  }
}
