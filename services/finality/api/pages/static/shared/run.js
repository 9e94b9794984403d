// The page lifecycle: fetches a page's data, renders it, refreshes it while it is visible, and reports errors.

import { errorText, perform } from './action.js'
import { ask, Refused } from './api.js'
import { handleDownloads } from './downloads.js'
import { element } from './elements.js'
import { follow } from './live.js'
import { showNavigation } from './navigation.js'
import { patch } from './patch.js'
import { signIn, offerSignOut } from './sign_in.js'
import { beginRefresh, endRefresh, noteDelay, showWarning } from './stale.js'
import { now } from './words.js'

const QUIET_MS = 10_000 // After this time without user input, lists may be reordered.
const LEAST_MS = 2000 // the minimum time between two requests
const EVERY_MS = 15_000 // Refresh this often even without job changes, because pages also show other data.

const content = document.getElementById('content')
const navigation = showNavigation()
const live = document.getElementById('live')

/**
 * Runs a page. `load` fetches its data, `draw` renders it, and `concerns` tests whether a changed job affects it.
 * Everything on the page follows the data at once. Only the order of a list waits while the page is in use, and with
 * `holds`, a list gets new rows only on request. `actions` maps each button's `data-do` to its handler, which runs
 * through `perform` and receives the button and a function that shows its progress.
 *
 * Returns `redraw`, which renders the last data again, and `reload`, which fetches new data first and returns a promise.
 * `reload()` and `redraw(false)` hold nothing back.
 */
export function run({ load, draw, concerns = () => true, holds = false, actions = {} }) {
  const newer = element('button', { type: 'button', class: 'newer', hidden: true }, 'Show updates')
  const page = { data: undefined, drawn: false, since: '', lost: '', streams: false, ended: false, timer: 0, soon: 0, tookMs: 0, touched: 0 }
  let running = null // the refresh that is in progress
  let queued = null // the one that follows it

  const showStatus = () => {
    if (page.ended) return
    const isDelayed = showWarning(page.drawn && page.lost ? `This page has not been updated since ${page.since}. ${page.lost}` : '')
    const connection = page.streams ? 'Live' : 'Connecting…'
    const text = page.drawn && page.since ? `Disconnected since ${page.since}; retrying` : isDelayed ? 'Stale' : connection
    if (live.textContent !== text) live.replaceChildren(text)
    live.className = `live ${page.since || isDelayed ? 'away' : page.streams ? 'on' : ''}`
  }
  const heldBack = () => {
    const isInUse = Date.now() - page.touched < QUIET_MS || content.contains(document.activeElement)
    return holds ? 'rows' : isInUse ? 'order' : ''
  }
  const show = (isPatient) => {
    newer.hidden = !patch(content, element('div', { id: 'content' }, draw(page.data)), isPatient && page.drawn ? heldBack() : '')
    page.drawn = true
  }
  const checkDelay = () => ask('/delay', { isOptional: true }).then(({ reason }) => reason, () => '').then(noteDelay).then(showStatus)
  const fail = (error) => {
    if (!(error instanceof Refused)) console.error(error)
    if (error.status === 401) {
      page.ended = true
      unfollow()
      live.replaceChildren()
      document.getElementById('stale').hidden = true
      return signIn(content)
    }
    page.since ||= now()
    page.lost = errorText(error)
    if (page.drawn && error.status !== 404) return
    patch(content, element('div', { id: 'content' }, trouble(error)))
    page.drawn = false
  }
  const refreshNow = async (isPatient) => {
    clearTimeout(page.timer)
    const began = Date.now()
    beginRefresh()
    checkDelay()
    try {
      page.data = await load()
      await navigation // Its links can add a line, which would move the content.
      show(isPatient)
      endRefresh()
      page.lost = ''
      if (page.streams) page.since = ''
      offerSignOut()
    } catch (error) {
      fail(error)
    }
    page.tookMs = Date.now() - began
    showStatus()
    if (!document.hidden && !page.ended) page.timer = setTimeout(refresh, EVERY_MS)
  }
  const refresh = (isPatient = true) => {
    if (page.ended) return Promise.resolve()
    if (!running) return (running = refreshNow(isPatient).finally(() => (running = null)))
    if (isPatient) return soon()
    return (queued ??= running.then(() => {
      queued = null
      return refresh(false)
    }))
  }
  const soon = () => {
    page.soon ||= setTimeout(() => {
      page.soon = 0
      refresh()
    }, Math.max(LEAST_MS, 4 * page.tookMs))
  }

  for (const sign of ['pointermove', 'pointerdown', 'keydown', 'scroll']) {
    addEventListener(sign, () => (page.touched = Date.now()), { passive: true })
  }
  newer.addEventListener('click', () => {
    show(false)
    document.getElementById('main').focus({ preventScroll: true })
    scrollTo({ top: 0 })
  })
  content.before(newer)
  content.addEventListener('click', (event) => {
    const button = event.target.closest('button[data-do]')
    const handler = button && { again: () => refresh(false), ...actions }[button.dataset.do]
    if (handler) perform(button, (showProgress) => handler(button, showProgress))
  })
  handleDownloads()
  const unfollow = follow((job) => concerns(job) && soon(), (streams) => {
    page.streams = streams
    if (streams) refresh()
    else page.since ||= now()
    showStatus()
  })
  refresh(false)
  return { redraw: (isPatient = true) => show(isPatient), reload: () => refresh(false) }
}

/** Describes an error and its remedy. */
function trouble(error) {
  const known = error instanceof Refused
  return element('div', { class: 'result card overdue' },
    element('p', {}, element('strong', {}, known ? error.message : 'This page could not be displayed')),
    element('p', {}, known ? error.detail : `${error}`),
    element('p', {}, element('button', { type: 'button', 'data-do': 'again' }, 'Try again')))
}
