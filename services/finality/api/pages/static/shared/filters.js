// The form that filters a list. Its values become part of the page's URL.

import { element } from './elements.js'

export const textFilter = (name, label, value, type = 'search') =>
  element('input', { type, name, value, placeholder: label, 'aria-label': label, maxlength: 512, autocomplete: 'off', spellcheck: 'false' })

/** A drop-down list, or null if it would have nothing to offer. */
export function selectFilter(name, options, chosen) {
  const values = [...new Set([...options, chosen])].filter(Boolean).sort()
  return values.length ? element('select', { name, 'aria-label': `Filter by ${name}` }, element('option', { value: '' }, `Any ${name}`),
    values.map((value) => element('option', { value, selected: value === chosen }, value))) : null
}

/** `kept` has the filters that are set elsewhere on the page. */
export const filterForm = (action, kept, ...controls) => element('form', { role: 'search', action },
  Object.entries(kept).filter(([, value]) => value).map(([name, value]) => element('input', { type: 'hidden', name, value })),
  controls, element('button', { type: 'submit', class: 'quiet' }, 'Filter'))
