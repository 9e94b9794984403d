// The owner, severity, runbook and labels of a series, a contract or an alert.

import { query, Refused } from './api.js'
import { element, safeUrl, users } from './elements.js'

export const labelTexts = (labels = {}) => Object.entries(labels).map((pair) => pair.join('='))
export const splitList = (text) => text.split(',').map((part) => part.trim()).filter(Boolean)

/** The labels of a filter such as "team = data, host=n2". A comma that no further name follows is part of a value. */
export const splitLabels = (text) => text.split(/,(?=\s*[^\s=,]+\s*=)/).map((part) => part.replace(/\s*=\s*/, '=').replace(/,\s*$/, '').trim()).filter(Boolean)

/** Labels from texts such as team=data. Throws `Refused`. */
export const parseLabels = (texts) => Object.fromEntries(texts.map((text) => {
  const at = text.indexOf('=')
  if (at < 1) throw new Refused(400, `The label “${text}” is not valid. Write it like team=data.`)
  return [text.slice(0, at).trim(), text.slice(at + 1).trim()]
}))

export function runbookLink(address, text) {
  const url = safeUrl(address)
  return url ? element('a', { href: url.href, target: '_blank', rel: 'noopener noreferrer' }, text ?? users(url.host),
    element('span', { 'aria-hidden': 'true' }, '\u00a0↗'), element('span', { class: 'unseen' }, ' (new tab)')) : users(address)
}

/** The fields that are set, for `facts`. Owners and labels link to their series on the overview. */
export const profileFacts = ({ tenant, owner, severity, runbook, labels }) => [
  owner && ['Owner', element('a', { href: `/${query({ tenant, owner })}` }, users(owner))],
  severity && ['Severity', users(severity)],
  runbook && ['Runbook', runbookLink(runbook)],
  labelTexts(labels).length && ['Labels', labelTexts(labels).map((label, at) => [at ? ', ' : '', element('a', { href: `/${query({ tenant, label })}` }, users(label))])],
].filter(Boolean)

/** Whether an alert has the owner and all labels of a page's filters. */
export const hasProfile = (alert, { owner, label }) => (!owner || alert.owner === owner) && splitLabels(label).every((text) => labelTexts(alert.labels).includes(text))

/** Whether a silence can cover such alerts. One that names no owner or label may. */
export const mayCover = (silence, { owner, label }) => (!owner || !silence.series_owner || silence.series_owner === owner) &&
  splitLabels(label).every((text) => !Object.hasOwn(silence.labels ?? {}, text.split('=')[0]) || labelTexts(silence.labels).includes(text))
