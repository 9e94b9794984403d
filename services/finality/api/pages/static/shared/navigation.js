// The page's header: the links to the optional pages that this site uses, the menu on a phone, and the time zone.
// Every page stays reachable at its URL.

import { ask, Refused } from './api.js'
import { element } from './elements.js'
import { setSeveralTenants } from './tenants.js'
import { isUtc, switchZone, zoneName } from './words.js'

function showZone() {
  const isOwnZone = !isUtc() && zoneName() !== 'UTC'
  const toggle = element('button', { type: 'button', class: 'link' }, isUtc() ? 'Use local time' : 'Use UTC')
  toggle.addEventListener('click', switchZone)
  const name = isOwnZone ? `${zoneName().split('/').at(-1).replaceAll('_', ' ')} time` : 'Times in UTC'
  document.getElementById('zone').replaceChildren(element('span', { title: zoneName() }, name), ...(isOwnZone || isUtc() ? [' ', toggle] : []))
}

function offerMenu() {
  const more = document.getElementById('more')
  more.addEventListener('click', () => more.setAttribute('aria-expanded', more.getAttribute('aria-expanded') === 'false'))
}

/** Also shows the fields that are marked with a feature. If the API cannot tell which are in use, all are shown. */
export async function showNavigation() {
  showZone()
  offerMenu()
  const used = await ask('/features', { timeoutMs: 5000 }).catch((error) => {
    if (!(error instanceof Refused)) throw error
    return error.status === 401 ? [] : null
  })
  setSeveralTenants(used?.includes('tenants') ?? true)
  for (const part of document.querySelectorAll('[data-feature]')) {
    part.hidden = used !== null && !used.includes(part.dataset.feature) && !part.hasAttribute('aria-current')
  }
}
