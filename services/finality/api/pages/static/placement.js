// Quota against use for each tenant and zone, and the latest placement decisions.

import { askAll, Refused } from './shared/api.js'
import { element, notice, section, table, users } from './shared/elements.js'
import { bar, cores, placements } from './shared/placements.js'
import { run } from './shared/run.js'
import { percent, relative, time } from './shared/words.js'

const SILENT = 180_000 // milliseconds without a report
const CLASSES = { gold: 'Gold', silver: 'Silver', bronze: 'Bronze' }

function tenants(quotas) {
  if (!quotas.length) return section('quotas', 'Tenant quotas', element('p', {}, 'No tenant has a quota. Give tenants an SLA class in ', element('code', {}, 'placement.tenants'), '.'))
  const most = 1.02 * Math.max(...quotas.flatMap((row) => [row.quota, row.used]), 0.001)
  return section('quotas', 'Tenant quotas', table('CPU cores. The mark is the quota, and use beyond it is borrowed.',
    ['Tenant', 'Use against quota', '#Used', '#Quota', '#Borrowed', '#Waiting', '#Risk'], quotas.map((row) => [`tenant ${row.tenant}`, [
      [users(row.tenant), element('span', { class: 'tag' }, CLASSES[row.sla])], bar(row.used / most, row.quota / most),
      cores(row.used), cores(row.quota), cores(Math.max(row.used - row.quota, 0)), cores(row.waiting), percent(row.risk)]])))
}

const zones = (report) => section('zones', 'Zones', table(`CPU cores. ${percent(report.fragmentation)} of the free CPU is on nodes where a typical request does not fit.`,
  ['Zone', 'Use against capacity', '#Used', '#Capacity'], report.zones.map((row) => [`zone ${row.cluster} ${row.zone}`, [
    [users(row.zone || 'No zone'), element('span', { class: 'place' }, 'Cluster ', users(row.cluster))], bar(row.capacity ? row.used / row.capacity : 0),
    element('span', { class: row.used > row.capacity ? 'bad' : '' }, cores(row.used)), cores(row.capacity)]])))

const rebalancings = (rows) => section('rebalancings', 'Rebalancings', table('Quota that moved between tenants, newest first', ['Time', 'From', 'To', '#Cores', 'Cause'],
  rows.map((row) => [`move ${row.at} ${row.giver} ${row.taker}`, [time(row.at), users(row.giver), users(row.taker), cores(row.cores), row.cause]])))

function draw({ report, decisions }) {
  if (!report.at) {
    return element('p', {}, 'Placement is not set up. Add ', element('code', {}, '[placement]'), ' to the configuration, and start ', element('code', {}, 'finality run placer'), '.')
  }
  return [
    Date.now() - Date.parse(report.at) > SILENT ? notice('These figures are out of date', ['the placer last reported ', relative(report.at), '.']) : null,
    report.trouble ? notice('The placer cannot grant every claim', users(report.trouble)) : null,
    report.advise ? notice('Advice only', 'the placer records its decisions, but steers nothing.') : null,
    tenants(report.quotas),
    report.zones.length ? zones(report) : null,
    report.rebalancings.length ? rebalancings(report.rebalancings) : null,
    decisions instanceof Refused ? notice('The decisions are not available', decisions.detail) : placements('Latest decisions', decisions),
  ]
}

run({
  load: async () => {
    const [report, decisions] = await askAll('/quotas', '/placements?limit=30')
    if (report instanceof Refused) throw report
    return { report, decisions }
  },
  draw,
  concerns: () => false,
})
