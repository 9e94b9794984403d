// The page lifecycle: fetches a page's data, renders it, refreshes it while it is visible, and reports errors.

import { perform } from './action.js'
import { Refused } from './api.js'
import { handleDownloads } from './downloads.js'
import { element } from './elements.js'
import { follow } from './live.js'
import { showNavigation } from './navigation.js'
import { patch, patchRows, sameRows } from './patch.js'
import { signIn, offerSignOut } from './sign_in.js'
import { now } from './words.js'

const QUIET = 10_000 // milliseconds without user input, after which rows may be added or removed
const LEAST = 2000 // the minimum milliseconds between two requests
const EVERY = 15_000 // Refresh this often even without job changes, because pages also show other data.

const content = document.getElementById('content')
const navigation = showNavigation()
const live = document.getElementById('live')

/**
 * Runs a page. `load` fetches its data, `draw` renders it, and `concerns` tests whether a changed job affects it. With
 * `holds`, new rows appear only when the user requests them. `actions` maps each button's `data-do` to its handler,
 * which runs through `perform` and receives the button and a function that shows its progress.
 * Returns `redraw`, which renders the last data again, and `reload`, which fetches new data first. `redraw(false)`
 * also adds and removes rows while the page is in use.
 */
export function run({ load, draw, concerns = () => true, holds = false, actions = {} }) {
  const newer = element('button', { type: 'button', class: 'newer', hidden: true }, 'Show updates')
  const page = { data: undefined, drawn: false, since: '', streams: false, asking: false, timer: 0, took: 0, touched: 0 }

  const tell = () => {
    const told = page.drawn && page.since ? `Disconnected since ${page.since}; retrying` : page.streams ? 'Live' : 'Connecting…'
    if (live.textContent !== told) live.replaceChildren(told)
    live.className = `live ${page.since ? 'away' : page.streams ? 'on' : ''}`
  }
  const inUse = () => holds || Date.now() - page.touched < QUIET || content.contains(document.activeElement)
  const show = (patient) => {
    const fresh = element('div', { id: 'content' }, draw(page.data))
    const waits = patient && page.drawn && inUse() && !sameRows(content, fresh)
    if (waits) patchRows(content, fresh)
    else patch(content, fresh)
    newer.hidden = !waits
    page.drawn = true
  }
  const ask = async (patient = true) => {
    if (page.asking) return (page.again ||= !patient)
    page.asking = true
    clearTimeout(page.timer)
    const began = Date.now()
    try {
      page.data = await load()
      await navigation // Its links can add a line, which would move the content.
      if (page.streams) page.since = ''
      show(patient)
      offerSignOut()
    } catch (error) {
      if (!(error instanceof Refused)) console.error(error)
      if (error.status === 401) {
        unfollow()
        live.replaceChildren()
        return signIn(content)
      }
      page.since ||= now()
      if (!page.drawn || error.status === 404) patch(content, element('div', { id: 'content' }, trouble(error)))
    } finally {
      page.asking = false
      page.took = Date.now() - began
    }
    tell()
    if (page.again) {
      page.again = false
      ask(false)
    } else if (!document.hidden) page.timer = setTimeout(ask, EVERY)
  }
  const soon = () => {
    if (page.soon) return
    page.soon = setTimeout(() => {
      page.soon = 0
      ask()
    }, Math.max(LEAST, 4 * page.took))
  }

  for (const sign of ['pointermove', 'pointerdown', 'keydown', 'scroll']) {
    addEventListener(sign, () => (page.touched = Date.now()), { passive: true })
  }
  newer.addEventListener('click', () => {
    show(false)
    newer.hidden = true
    document.getElementById('main').focus({ preventScroll: true })
    scrollTo({ top: 0 })
  })
  content.before(newer)
  content.addEventListener('click', (event) => {
    const button = event.target.closest('button[data-do]')
    const handler = button && { again: () => ask(false), ...actions }[button.dataset.do]
    if (handler) perform(button, (showProgress) => handler(button, showProgress))
  })
  handleDownloads()
  const unfollow = follow((job) => concerns(job) && soon(), (streams) => {
    page.streams = streams
    if (streams) ask()
    else page.since ||= now()
    tell()
  })
  ask(false)
  return { redraw: (isPatient = true) => show(isPatient), reload: () => ask(false) }
}

/** Describes an error and its remedy. */
function trouble(error) {
  const known = error instanceof Refused
  return element('div', { class: 'result card overdue' },
    element('p', {}, element('strong', {}, known ? error.message : 'This page could not be displayed')),
    element('p', {}, known ? error.detail : `${error}`),
    element('p', {}, element('button', { type: 'button', 'data-do': 'again' }, 'Try again')))
}
