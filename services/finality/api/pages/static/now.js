// The first page: what is broken, what is due and missing, what ended today, and how the line stands.

import { askAll, pathOf, query, Refused } from './api.js'
import { element, facts, section, table, users } from './elements.js'
import { jobTable } from './job_rows.js'
import { run } from './run.js'
import { alertList, siteLine } from './site_parts.js'
import { count, duration, OUTCOMES, plural, time } from './words.js'

const DAY = 86_400_000
const EXPECTED = 10 // contracts with runs that are expected, the newest misses first
const SLOW = 60 // seconds behind from which the line is said to be late

const jobsAt = (members, text) => element('a', { href: `/jobs${query(members)}` }, text)
const all = (broken) => broken.reduce((sum, row) => sum + row.more, 0)
const allAnswered = (sites) => sites.length > 0 && sites.every((site) => !site.unreachable.length)

/** The worst that is true of jobs: how it is drawn, a sign, and a sentence. */
function worst({ broken, owing, unproven }) {
  if (broken.length) return ['missed', `${plural(broken.length, 'contract')} broken`, `${plural(all(broken), 'job')} ended without what was owed.`]
  if (owing.length) return ['broken', 'Something is due', 'No job broke its contract, but open ones owe something by now.']
  if (unproven) return ['broken', 'Not all is proven', 'No job is known to have broken its contract.']
  return ['met', 'Nothing is broken', 'No job broke its contract.']
}

function verdict(summary) {
  const { unproven, alerts, sites } = summary
  const [kind, sign, said] = worst(summary)
  const line = alerts.length ? ` ${plural(alerts.length, 'alert')} on the line itself: see below.` : allAnswered(sites) ? '' : ' How the line stands is not known.'
  return element('div', { class: `verdict ${kind === 'met' && line ? 'broken' : kind}` },
    element('p', {}, element('strong', { class: 'sign' }, sign), `. ${said}`,
      unproven ? [' ', jobsAt({ outcome: 'UNPROVEN' }, plural(unproven, 'job')), ' ended without enough evidence.'] : null, line))
}

const glance = (summary) => facts([
  ['Broken now', element('a', { href: '#broken' }, plural(all(summary.broken), 'job'))],
  ['Open, and owe what is due', element('a', { href: '#owing' }, plural(summary.all_owing, 'job')), ' of ',
    jobsAt({ outcome: 'OPEN' }, `${count(summary.open)} open`)],
  ['The line', element('a', { href: '#line' }, summary.alerts.length ? plural(summary.alerts.length, 'alert') : allAnswered(summary.sites) ? 'no alert' : 'not known')],
  ['Newest certified entry', summary.behind === null ? 'none yet' : `${duration(summary.behind * 1000)} ago`,
    summary.behind > SLOW ? element('span', { class: 'note' }, ': long, unless nothing happens') : null],
])

const brokenPart = ({ broken }) => section('broken', 'Broken now',
  broken.length
    ? broken.map((row) => element('div', { class: 'group', 'data-key': `contract ${row.tenant}/${row.contract}` },
      element('h3', {}, row.contract ? users(row.contract) : 'No contract', element('span', { class: 'place' }, ' of ', users(row.tenant))),
      jobTable(row.more > row.jobs.length ? `The newest ${row.jobs.length} of ${plural(row.more, 'job')}` : plural(row.more, 'job'), row.jobs),
      row.more > row.jobs.length
        ? element('p', {}, jobsAt({ tenant: row.tenant, contract: row.contract }, 'All jobs of this contract'))
        : null))
    : element('p', {}, 'No job’s last word is a missed contract.'))

const toldPart = ({ told }) => (told.length
  ? section('told', 'Alerts on jobs', element('ul', { class: 'alerts' }, told.map((alert) => element('li', { 'data-key': `alert ${alert.id}` },
    element('strong', {}, alert.cause), ' ', plural(alert.jobs, 'job'), ' of ', jobsAt({ tenant: alert.tenant, contract: alert.contract }, users(alert.contract)),
    element('span', { class: 'place' }, ' of ', users(alert.tenant), ' · since ', time(alert.opened), alert.silence ? ' · silenced' : '')))))
  : null)

const owingPart = ({ owing }) => section('owing', 'Open, and owe what is due',
  owing.length
    ? [jobTable('These have not ended, and what they lack is due by now', owing), element('p', {}, jobsAt({ owing: true }, 'All that owe something due'))]
    : element('p', {}, 'No open job owes anything that is due.'))

function endedPart({ outcomes }) {
  const rows = Object.keys(OUTCOMES).map((name) => [name, outcomes[name] ?? 0])
  const total = rows.reduce((sum, [, jobs]) => sum + jobs, 0)
  const since = new Date(Date.now() - DAY).toISOString().slice(0, -5) + 'Z'
  let left = 0
  const bars = rows.filter(([, jobs]) => jobs).map(([name, jobs]) => {
    const width = (100 * jobs) / total
    left += width
    return element('rect', { class: name.toLowerCase(), x: `${left - width}%`, width: `${width}%`, height: 18 })
  })
  return section('ended', 'Ended in the last 24 hours',
    total ? element('svg', { class: 'bar', height: 18, 'aria-hidden': 'true' }, bars) : element('p', {}, 'No job ended.'),
    element('dl', { class: 'outcomes' }, rows.map(([name, jobs]) => element('div', { class: name.toLowerCase() },
      element('dt', {}, name),
      element('dd', {}, jobs ? element('a', { href: `/jobs${query({ outcome: name, since })}` }, count(jobs)) : '0'),
      element('dd', { class: 'note' }, OUTCOMES[name])))))
}

const missedRuns = ({ missed, minded }) => (missed.length
  ? missed.slice(0, 3).map((miss, at) => [at ? ', ' : '', element('a', { href: pathOf(miss.job), class: 'missed' }, time(miss.slot))])
  : minded ? 'none' : 'nobody looks: start finality run validator')

function expectedPart({ expected }) {
  if (!expected.length) return null
  const newest = (row) => row.missed[0]?.slot ?? ''
  const rows = [...expected].sort((one, other) => (newest(one) < newest(other) ? 1 : newest(one) > newest(other) ? -1 : 0)).slice(0, EXPECTED)
  const all = rows.length === expected.length ? '' : `; ${rows.length} of ${plural(expected.length, 'contract')}`
  return section('expected', 'Runs that are expected', table(`The next ones, and the last that never came${all}`, ['Contract', 'Next', 'Never came'], rows.map((row) => [
    `expected ${row.tenant}/${row.contract}`,
    [[jobsAt({ tenant: row.tenant, contract: row.contract }, users(row.contract)), element('span', { class: 'place' }, ' of ', users(row.tenant))],
      time(row.next[0], 'never'), missedRuns(row)],
  ])))
}

const linePart = ({ alerts, sites }) => section('line', 'How the line stands',
  alerts.length ? alertList(alerts) : element('p', {}, allAnswered(sites) ? 'No alert on the line itself.' : 'Not known: not every server has answered.'),
  element('ul', { class: 'sites' }, sites.map((site) => element('li', {}, siteLine(site)))))

run({
  load: async () => {
    const [summary, told, expected] = await askAll('/summary', '/job-alerts', '/expected')
    if (summary instanceof Refused) throw summary
    return { ...summary, told: told instanceof Refused ? [] : told, expected: expected instanceof Refused ? [] : expected }
  },
  draw: (summary) => [verdict, glance, brokenPart, toldPart, owingPart, expectedPart, endedPart, linePart].map((part) => part(summary)),
})
