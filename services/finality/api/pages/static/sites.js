// The health of Finality itself: system alerts, sites, replicas and failovers.

import { askAll, Refused } from './shared/api.js'
import { element, facts, folded, heading, notice, section, table, users } from './shared/elements.js'
import { run } from './shared/run.js'
import { badge } from './shared/states.js'
import { count, plural, time } from './shared/words.js'

const LIVES = { true: ['succeeded', 'Up'], false: ['failed', 'Down'], null: ['unproven', 'Unknown'] }
const ROLES = {
  active: 'is the active one, whose task is to process events and to certify outcomes',
  standby: 'is a standby, whose task is to replicate the active site and to recompute its results',
  archive: 'is a read-only archive from before a failover',
  unknown: 'is unreachable',
}

const state = (voter) => (voter.catching_up ? badge('unproven', 'Catching up') : badge(...LIVES[voter.lives]))

function leads(voter) {
  if (voter.lives === null) return 'unknown'
  return voter.leads.length ? voter.leads.map((number) => `p${number}`).join(', ') : 'none'
}

function leader(site, { leader: name, behind }) {
  if (name) return users(name)
  if (behind === null) return 'unknown' // Redis could not be read.
  return site.role === 'active' ? element('strong', { class: 'missed' }, 'No leader') : 'none'
}

function lag({ role, copy_behind: records }) {
  if (records === null) return role === 'standby' ? ['Replication lag', 'Unknown'] : null
  return ['Replication lag', records ? plural(records, 'record') : 'None']
}

/** A site that could not be read may have left work for the others too. */
function pendingWork({ role, debts }, isComplete) {
  if (role === 'unknown') return 'Unknown'
  if (debts.length) return element('ul', {}, debts.map((debt) => element('li', {}, users(debt))))
  return isComplete ? 'None' : 'Unknown while another site is unreachable'
}

function site(row, isComplete) {
  const partitions = row.partitions.map((one) => [`${row.name} ${one.partition}`,
    [`p${one.partition}`, leader(row, one), count(one.input), count(one.published), count(one.behind)]])
  const voters = row.voters.map((one) => [`${row.name} ${one.name}`,
    [users(one.name), state(one), leads(one), count(one.behind)]])
  return section(`site-${encodeURIComponent(row.name)}`, [users(row.name), element('span', { class: 'place' }, ` ${row.role}`)],
    element('p', {}, `This site ${ROLES[row.role] ?? 'has an unknown role'}.`),
    row.unreachable.length ? notice('Unreachable', [users(row.unreachable.join(', ')), '. The figures below may be incomplete.']) : null,
    row.problems.map((problem) => notice('Problem', users(problem))),
    facts([
      ['Epoch', count(row.epoch)],
      lag(row),
      ['Pending recovery work', pendingWork(row, isComplete)],
    ], 'card'),
    partitions.length ? table('Partitions', ['Partition', 'Leader', '#Input', '#Certified', '#Pending'], partitions, 'figures') : null,
    voters.length ? table('Replicas, with their lag in log entries', ['Replica', 'State', 'Leader of', '#Lag'], voters, 'figures') : null)
}

/** A part of the page, or the error if its request failed. */
const part = (rows, drawn, none) => {
  if (rows instanceof Refused) return notice(rows.message, rows.detail)
  return rows.length ? drawn(rows) : element('p', {}, none)
}

// An alert from a process, whose name contains an @, is about no particular partition.
const alertList = (alerts) => element('ul', { class: 'alerts card' }, alerts.map((alert) =>
  element('li', {}, element('div', {}, badge('failed', alert.name), ' ', users(alert.text.replace(`${alert.name}: `, '')), element('span', { class: 'place' },
    users(alert.site), alert.partition >= 0 && !alert.replica.includes('@') ? ` · partition ${alert.partition}` : '', alert.replica ? [' · ', users(alert.replica)] : '', ' · since ', time(alert.since))))))

const left = (row) => {
  if (row.trouble) return ['Unknown: ', users(row.trouble)]
  if ([row.not_copied, row.owed, row.changed].every((number) => number === 0)) return 'Nothing'
  return [`${plural(row.not_copied, 'record')} not replicated, ${count(row.owed)} not yet recovered, ${plural(row.changed, 'job')} with a changed outcome`]
}

const takeoverTable = (rows) => table('Newest first', ['Started', 'From', 'To', 'Type', 'Left at the old site'], rows.map((row) =>
  [`${row.epoch}`, [time(row.at), users(row.old || 'unknown'), users(row.new || 'unknown'), row.planned === null ? 'unknown' : row.planned ? 'planned' : 'forced', left(row)]]))

function draw({ sites, alerts, takeovers }) {
  const rows = sites instanceof Refused ? [] : sites
  const unread = rows.filter((row) => row.role === 'unknown').map((row) => row.name)
  const isUnknown = !rows.length || rows.some((row) => row.unreachable.length)
  const isAlone = rows.length === 1 && takeovers.length === 0
  const isWell = (row) => !row.unreachable.length && !row.problems.length && !row.debts.length && row.voters.every((voter) => voter.lives)
  const sitePart = (row) => (isAlone && isWell(row) ? element('div', { class: 'folds card' }, folded(site(row, true), 'Partitions and replicas')) : site(row, !unread.length))
  if (isAlone) heading('Finality’s own health', null)
  return [
    rows[0]?.summary && !(isAlone && isWell(rows[0])) ? element('p', { id: 'summary', class: 'lead card' }, users(rows[0].summary)) : null,
    section('alerts', 'System alerts', part(alerts, alertList, isUnknown ? 'No open system alert is known.' : 'No system alert is open.'),
      unread.length ? element('p', {}, 'The alerts of ', users(unread.join(', ')), ' could not be read.') : null),
    part(sites, () => rows.map(sitePart), 'No site is configured.'),
    isAlone ? null : section('takeovers', 'Failovers', part(takeovers, takeoverTable, 'There has been no failover.')),
  ]
}

run({
  load: async () => {
    const [sites, alerts, takeovers] = await askAll('/sites', '/alerts', '/takeovers')
    return { sites, alerts, takeovers }
  },
  draw,
  concerns: () => false,
})
