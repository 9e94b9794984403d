// Adapts the sentences that the API words for notifications and commands to the terms and the time zone of the pages.
// Do not pass error messages or other texts of users to these functions.

import { hasSeveralTenants } from './tenants.js'
import { wallTime, zoneName } from './words.js'

const DAY = 86_400_000
const UTC_TIME = /(?:(\d{4}-\d\d-\d\d) )?(\d\d:\d\d(?::\d\d)?) UTC/g

// On the pages, a run has "missed" only if it never started.
const PHRASES = [
  [/missed its (.+) slot/, 'did not start at $1'],
  [/missed its slot/, 'did not start on time'],
  [/missed (its|their|the) contract/g, 'did not meet $1 contract'],
  [/\bis unproven\b/, 'has an unknown result'],
  [/\bof the misses\b/g, 'of the problems'],
  [/\bmisses in a row/, 'problems in a row'],
  [/(\d) misses\)/, '$1 runs)'],
  [/in a row have missed/, 'in a row have had a problem'],
  [/\bThe miss (is|predates)\b/, 'The problem $1'],
  [/part of alert [0-9a-f]+,/, 'part of a related alert,'],
  [/^The validator has not processed/, 'Finality has not processed'],
  [/counts as a miss/, 'counts as unsuccessful'],
  [/\bfills a slot\b/, 'counts as the scheduled run'],
  [/\b([Ww])aiting to be created/, '$1aiting for its scheduler'],
  [/\bwere not judged\b/, 'could not be checked'],
]

/** A time without a date is taken to be on the day that puts it closest to `near`. */
function inZone(text, near) {
  const reference = Date.parse(near) || Date.now()
  return text.replace(UTC_TIME, (whole, date, clock) => {
    const written = Date.parse(`${date ?? new Date(reference).toJSON().slice(0, 10)}T${clock}Z`)
    if (Number.isNaN(written)) return whole
    const at = date ? written : written + DAY * Math.round((reference - written) / DAY)
    return wallTime(at).replace('T', ' ').slice(date ? 0 : 11, 11 + clock.length)
  })
}

/** A sentence of the API in the pages' words. `near` is a time from the API that it is about, and defaults to now. */
export function reworded(text, near = '') {
  const plain = PHRASES.reduce((said, [phrase, replacement]) => said.replace(phrase, replacement), text)
  return zoneName() === 'UTC' ? plain : inZone(plain, near)
}

/** An alert's title, which names the tenant only if there are several. */
export const alertTitle = ({ title, tenant, opened }) => reworded(hasSeveralTenants() ? title : title.replace(` (${tenant})`, ''), opened)
