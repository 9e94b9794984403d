// The stream of changed jobs. It is closed while nobody looks: a browser has few connections to one server, and
// forgotten tabs would use them up.

import { prefixed } from './prefix.js'

const FIRST_WAIT = 1000
const LONGEST_WAIT = 30_000

/**
 * Calls `changed(job)` for each changed job, `state(true)` when the stream runs, `state(false)` when it does not. After
 * a pause it runs again by itself; what changed meanwhile is then for the caller to ask. Gives what ends it for good.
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
