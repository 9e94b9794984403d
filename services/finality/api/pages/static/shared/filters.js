// The form that filters a list. Its values become part of the page's URL.

import { query } from './api.js'
import { element, notice, users } from './elements.js'
import { prefixed } from './prefix.js'
import { splitLabels } from './profile.js'

const TEAM_PAGES = ['/', '/timeline', '/alerts']
const asked = new URLSearchParams(location.search)
let labelError = ''

/** The filters of a list of series, from the page's URL. */
export const seriesFilters = Object.fromEntries(['status', 'text', 'tenant', 'owner', 'label', 'retired'].map((name) => [name, asked.get(name) ?? '']))

/** Calls `request` with the filters as the API takes them. If it rejects the labels, they are left out from then on. */
export async function askFiltered(request) {
  try {
    return await request({ ...seriesFilters, label: splitLabels(seriesFilters.label) })
  } catch (error) {
    if (error.status !== 400 || !seriesFilters.label) throw error
    const found = await request({ ...seriesFilters, label: [] })
    labelError = error.detail
    seriesFilters.label = ''
    keepTeamInMenu()
    return found
  }
}

export const labelNotice = () => (labelError ? notice('The label filter was ignored', users(labelError)) : null)

/** The field for labels. It keeps a text that the API has rejected, so that the user can correct it. */
export const labelFilter = () => textFilter('label', 'Label=value', asked.get('label') ?? '', 'text')

/** Makes the menu's links to the overview, the timeline and the alerts keep the tenant, the owner and the labels. */
export function keepTeamInMenu() {
  const { tenant, owner, label } = seriesFilters
  for (const link of document.querySelectorAll('.top nav a:not([aria-current])')) {
    if (TEAM_PAGES.map(prefixed).includes(link.pathname)) link.setAttribute('href', link.pathname + query({ tenant, owner, label }))
  }
}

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
