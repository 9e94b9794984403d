// Subscribes to the stream of changed jobs. The stream is closed while the tab is hidden, because a browser allows few
// connections to one server and background tabs would use them up.

import { prefixed } from './prefix.js'

const FIRST_WAIT = 1000
const LONGEST_WAIT = 30_000

/**
 * Calls `changed(job)` for each changed job, and `state(true)` or `state(false)` when the stream connects or stops. It
 * reconnects automatically, and the caller must then fetch what it missed. Returns a function that unsubscribes.
 */
export function follow(changed, state) {
  let stream = null
  let wait = FIRST_WAIT
  let again = 0
  let ended = false

  const close = () => {
    clearTimeout(again)
    stream?.close()
    stream = null
  }
  const open = () => {
    close()
    if (ended) return
    stream = new EventSource(prefixed('/api/v1/events/stream'))
    stream.addEventListener('open', () => {
      wait = FIRST_WAIT
      state(true)
    })
    stream.addEventListener('job', (event) => changed(JSON.parse(event.data)))
    stream.addEventListener('error', () => {
      state(false)
      if (stream?.readyState !== EventSource.CLOSED) return // the browser tries again
      again = setTimeout(open, wait)
      wait = Math.min(2 * wait, LONGEST_WAIT)
    })
  }
  document.addEventListener('visibilitychange', () => (document.hidden ? close() : open()))
  addEventListener('pagehide', close)
  addEventListener('pageshow', (event) => event.persisted && open())
  if (!document.hidden) open()
  return () => {
    ended = true
    close()
  }
}
