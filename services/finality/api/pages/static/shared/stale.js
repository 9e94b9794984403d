// Warns above the page while the API answers from data that it cannot refresh.

import { duration } from './words.js'

const HEADER = 'Finality-Stale-Seconds'
const SETTLE = 2000 // A current response clears the warning only if no stale one came within so many milliseconds.

let staleAt = -Infinity

/** Shows or clears the warning according to a successful response. */
export function showAge(response) {
  const warning = document.getElementById('stale')
  if (!warning) return
  const seconds = Number(response.headers.get(HEADER))
  if (seconds > 0) {
    staleAt = performance.now()
    warning.textContent = `The API cannot refresh its data, so this page is from ${duration(1000 * seconds)} ago. Check the page Sites.`
    warning.hidden = false
  } else if (performance.now() - staleAt > SETTLE) {
    warning.hidden = true
  }
}
