// Words a run's problem from the API's facts, in the terms and the time zone of the pages.

import { wallTime } from './words.js'

/** A time within a wording. Its seconds are shown unless they are zero. */
function timeText({ at, has_date: hasDate }) {
  const [date, clock] = wallTime(at).split('T')
  return `${hasDate ? `${date} ` : ''}${clock.endsWith(':00') ? clock.slice(0, -3) : clock}`
}

/** A list of texts and times as one text. Without such a list, the API's own `text` is shown. */
export const written = (wording, text = '') => wording?.map((part) => (typeof part === 'string' ? part : timeText(part))).join('') ?? text

/** One of a run's texts, such as `miss`. */
export const textOf = (run, field) => written(run.wordings?.[field], run[field])

/** The time with this name in one of a run's texts, or '' if it has none. */
export const timeIn = (run, field, name) => written(run.wordings?.[field]?.filter((part) => part.name === name))

/** What happened to a run, as a verb phrase. On the pages, a run has "missed" only if it never started. */
export function whatHappened(run, isOver = false) {
  if (run.state === 'unproven') return `${isOver ? 'had' : 'has'} an unknown result`
  if (run.state !== 'missed') return (isOver && run.what_earlier) || textOf(run, 'what')
  const slot = timeIn(run, 'what', 'slot')
  return slot ? `did not start at ${slot}` : 'did not start on time'
}

/** The unmet requirements of a run, in words. Only the first can have a time. */
export const unmetTexts = ({ unmet, unmet_wording: first }) => unmet.map((text, at) => (at ? text : written(first, text)))
