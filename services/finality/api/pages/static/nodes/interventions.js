// The decisions of the node agent's guard and watchdog, as steps of a timeline.

import { element, users } from '../shared/elements.js'

const ACTIONS = { // the state, what was done, and what would have been done
  limit: ['', 'Limits were set', 'set limits'],
  release: ['', 'Limits were removed', 'remove the limits'],
  freeze: ['overdue', 'Frozen', 'freeze the job'],
  thaw: ['running', 'Thawed', 'thaw the job'],
  warn: ['overdue', 'No activity'],
  terminate: ['failed', 'Sent SIGTERM'],
  kill: ['failed', 'Sent SIGKILL'],
  cordon: ['overdue', 'Node cordoned', 'cordon the node'],
  uncordon: ['', 'Node uncordoned', 'uncordon the node'],
  evict: ['overdue', 'Pod evicted', 'evict a Pod'],
  spare: ['', 'No action was taken', 'take no action'],
}

/** What was done, in a few words. */
export function titleOf({ action, advised }) {
  const [, done, would] = ACTIONS[action] ?? ['', action, action]
  return advised ? `The guard would ${would}` : done
}

/** The steps of a timeline, with each intervention before the first later step. interventions: newest first. */
export function withInterventions(steps, interventions) {
  const waiting = interventions.toReversed().map((one) => ({
    state: one.advised ? '' : ACTIONS[one.action]?.[0],
    title: titleOf(one),
    at: one.at,
    more: element('span', { class: 'place' }, users(one.reason), ' Node ', users(one.node), '.'),
  }))
  const before = (step) => {
    const later = waiting.findIndex((one) => !(Date.parse(one.at) < Date.parse(step.at || step.recorded)))
    return waiting.splice(0, later < 0 ? waiting.length : later)
  }
  return [...steps.flatMap((step) => [...before(step), step]), ...waiting]
}
