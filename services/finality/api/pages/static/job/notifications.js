// Who was notified of a run's problem and when, or why not.

import { alertPath } from '../shared/alerts.js'
import { Refused } from '../shared/api.js'
import { element, notice, users } from '../shared/elements.js'
import { badge, isProblem } from '../shared/states.js'
import { time } from '../shared/words.js'
import { below, lines, panel, titled } from './panel.js'

const TITLE = 'Who was notified'
const STATES = {
  sent: ['succeeded', 'Notified'],
  merged: ['succeeded', 'Already notified'],
  pending: ['running', 'Not sent yet'],
  silenced: ['cancelled', 'Silenced'],
  below_threshold: ['cancelled', 'Below the threshold'],
  history: ['cancelled', 'Imported'],
  failed: ['failed', 'Not delivered'],
  no_receiver: ['overdue', 'No one', 'missed'],
}

function details({ state, at, text, fault }) {
  if (state !== 'sent' && state !== 'merged') return users(text)
  const related = at ? ['In a related alert, by ', time(at)] : 'The next update of a related alert will name it'
  return [state === 'sent' ? time(at) : related, fault ? ['. The alert’s last request gave: ', users(fault)] : null]
}

function receipt(one) {
  const state = badge(...(STATES[one.state] ?? ['unproven', 'Unknown']))
  return [`receiver ${one.receiver}`, one.receiver ? titled(element('strong', {}, users(one.receiver)), state) : state, below(details(one))]
}

/** Only open alerts have a page to link to. */
const alertLinks = (receipts, alerts) => alerts.filter(({ id }) => receipts.some((one) => one.alert === id))
  .map(({ id }) => element('p', { class: 'note' }, element('a', { href: alertPath(id) }, 'View the alert')))

/** The panel, or null if the run has never had a problem. */
export function notificationPart(state, answer, alerts) {
  if (answer instanceof Refused) return panel('notifications', TITLE, notice('This is unavailable', answer.detail))
  if (answer.notifications.length) return panel('notifications', TITLE, lines(answer.notifications.map(receipt)), alertLinks(answer.notifications, alerts))
  if (!isProblem(state.state)) return null
  return panel('notifications', TITLE, element('p', {}, state.final ? users(answer.text) : 'No one yet, because the result is not final.'))
}
