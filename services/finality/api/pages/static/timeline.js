// The timeline: one row for each series, with its runs as bars. The address has the period, the filters and the selected run.

import { ask, askAll, partsOf, pathOf, PROVISIONAL, query, Refused, seriesPath } from './shared/api.js'
import { element, notice, users } from './shared/elements.js'
import { askFiltered, filterForm, keepTeamInMenu, labelFilter, labelNotice, selectFilter, seriesFilters as filters, textFilter } from './shared/filters.js'
import { prefixed } from './shared/prefix.js'
import { run } from './shared/run.js'
import { badge, isProblem, STATES, STATUSES, tallies, tally } from './shared/states.js'
import { tenantAfter } from './shared/tenants.js'
import { count, duration, minute, plural, wallTime } from './shared/words.js'
import { tablePart } from './timeline/as_table.js'
import { around, fixed, latest, LENGTHS, periodOf, shifted } from './timeline/period.js'
import { selectionPanel } from './timeline/selection.js'
import { axis, key, lanesOf, runAt, track } from './timeline/track.js'

const LISTED_OUTAGES = 3
const STEPS = { ArrowLeft: -1, ArrowRight: 1 }

const asked = new URLSearchParams(location.search)
const pick = (...names) => Object.fromEntries(names.map((name) => [name, asked.get(name) ?? '']))
const problems = asked.get('problems') === 'only' ? 'only' : ''
const chosenPeriod = pick('day', 'since', 'hours')
const first = periodOf(chosenPeriod, Date.now())
const when = first.isLive ? { hours: chosenPeriod.hours } : fixed(first.since, first.hours) // A day would depend on the reader's zone.
const cursor = asked.get('cursor') ?? ''
let selected = asked.get('run') ?? ''
let selection = null // the selected run's key, state and dependencies
let shown = null // the rows and the view that are drawn
let isTableOpen = false
let hasScrolled = !selected
let fittedHours = 0

const here = (changes) => `/timeline${query({ ...filters, problems, ...when, run: selected, ...changes })}`
const rowKey = (row) => JSON.stringify([row.tenant, row.name])

function headline(rows, timeline) {
  const worst = Object.keys(STATES).find((state) => timeline.problems[state])
  if (worst) return badge(worst, `${count(timeline.with_problems)} series had problems in this period: ${tally(timeline.problems)}`)
  const isWhole = !(timeline.next || cursor || problems)
  if (isWhole && !rows.some((row) => row.runs.length)) return badge('cancelled', 'No run in this period')
  return badge(timeline.catching_up || timeline.outages.length ? 'unproven' : 'succeeded', 'No known problem in this period')
}

function periodControls(view) {
  const focus = Date.parse(view.selectedRun?.start ?? '') || Math.min(view.now, (view.since + view.until) / 2)
  const length = (hours) => element('a', {
    href: here(view.isLive && !view.selectedRun ? { hours } : around(focus, hours)),
    'aria-current': hours === view.hours ? 'true' : null,
  }, plural(hours, 'hour'))
  return element('div', { class: 'toolbar period' },
    element('nav', { class: 'choices', 'aria-label': 'Period' },
      element('a', { href: here({ ...shifted(view, -1), run: '' }), rel: 'prev' }, '← Earlier'),
      view.isLive ? null : element('a', { href: here({ ...shifted(view, 1), run: '' }) }, 'Later →'),
      view.isLive ? null : element('a', { href: here({ since: '', run: '' }) }, 'Now'),
      LENGTHS.map(length)),
    element('form', { action: '/timeline', 'aria-label': 'Go to a day' },
      Object.entries({ ...filters, problems }).filter(([, value]) => value).map(([name, value]) => element('input', { type: 'hidden', name, value })),
      element('input', { type: 'date', name: 'day', value: wallTime(Math.min(view.now, view.until - 1)).slice(0, 10), required: true, 'aria-label': 'Day' }),
      element('button', { type: 'submit', class: 'quiet' }, 'Show day')))
}

/** A series that has recovered still had a problem in the period, so this filter differs from the one by status. */
const problemChoices = (timeline) => element('nav', { id: 'problems', class: 'choices', 'aria-label': 'Filter by problems in this period' },
  [['', 'All series', timeline.total], ['only', 'With problems', timeline.with_problems]].map(([value, words, series]) =>
    element('a', { href: here({ problems: value }), 'aria-current': problems === value ? 'true' : null }, words, ' ', element('span', {}, count(series)))))

function filterControls(timeline) {
  const choice = ([status, word]) => element('a', { href: here({ status }), 'aria-current': filters.status === status ? 'true' : null }, word)
  const isUsed = Object.values(filters).some(Boolean) || Boolean(labelNotice())
  return element('details', { id: 'filters', open: isUsed }, element('summary', {}, 'Filter the series'),
    element('div', { class: 'toolbar' },
      element('nav', { class: 'choices', 'aria-label': 'Filter by current status' }, [['', 'All'], ...Object.entries(STATUSES).map(([status, word]) => [status, `${word} now`])].map(choice)),
      filterForm('/timeline', { ...when, problems, status: filters.status, tenant: filters.tenant, retired: filters.retired }, textFilter('text', 'Find a series', filters.text),
        selectFilter('owner', timeline.owners, filters.owner), labelFilter())))
}

function outageNotice({ outages }) {
  if (!outages.length) return null
  const periods = outages.slice(-LISTED_OUTAGES).map(({ since, until }) => `for ${duration(Date.parse(until) - Date.parse(since))} from ${minute(since)}`)
  const more = outages.length > LISTED_OUTAGES ? `, and ${plural(outages.length - LISTED_OUTAGES, 'time')} before that` : ''
  return element('p', { id: 'outages', class: 'note' }, `Finality could not receive reports ${periods.join(', ')}${more}. A run that was expected then does not count as missed.`)
}

function seriesRow(row, view) {
  const lanes = lanesOf(row)
  const parts = [...tallies(row.counts).map(([state, text]) => element('span', { class: isProblem(state) ? `bad ${state}` : null }, text)), ...(row.isSummedUp ? ['over 200 runs'] : [])]
  const words = parts.length ? parts.map((part, at) => [at ? ', ' : '', part]) : 'No run'
  return element('li', { 'data-key': rowKey(row), 'data-state': '' },
    element('div', { class: 'name' }, element('a', { href: seriesPath(row.tenant, row.name), title: row.name }, users(row.name)),
      element('span', { class: 'note' }, words, tenantAfter(' · ', row.tenant))),
    element('div', { class: 'hosts' }, lanes.length > 1 ? lanes.map((host) => element('span', { title: host }, users(host || 'any host'))) : null),
    element('div', { class: 'track', role: 'group', tabindex: row.runs.length ? '0' : null, 'aria-label': `Runs of ${row.name}. Select one with the arrow keys.` }, track(row, view)))
}

/** The selected run is shown below its row, or above all rows if it has none. */
function chart(rows, view) {
  const { tenant } = partsOf(selected)
  const owner = rows.find((row) => row.runs.some((one) => one.key === selected)) ?? rows.find((row) => row.tenant === tenant && row.name === selection?.job.group)
  const zoom = view.selectedRun && view.hours > 1 ? here(around(Date.parse(view.selectedRun.start), 1)) : null
  const panel = selection ? element('li', { class: 'selection', 'data-key': 'selected', 'data-state': '' }, selectionPanel(selection, owner?.isSummedUp ? null : view.selectedRun, zoom)) : null
  return element('div', { id: 'chart', class: rows.some((row) => lanesOf(row).length > 1) ? 'with-hosts' : null },
    element('div', { class: 'axis' }, element('div', { class: 'track' }, axis(view))),
    element('ul', { 'aria-label': 'Series' }, owner ? null : panel, rows.map((row) => [seriesRow(row, view), row === owner ? panel : null])))
}

function viewOf(timeline, period, rows) {
  const links = selection && !(selection.links instanceof Refused) ? [...selection.links.waited_for, ...selection.links.needed_by] : []
  return {
    ...period,
    now: Date.parse(timeline.now),
    outages: timeline.outages,
    selected,
    selectedRun: rows.flatMap((row) => row.runs).findLast((one) => one.key === selected),
    linked: new Set(links.map((link) => link.key)),
  }
}

function draw({ timeline, period }) {
  const rows = timeline.rows.map(({ is_summed_up: isSummedUp, ...row }) => ({ ...row, isSummedUp }))
  const view = viewOf(timeline, period, rows)
  shown = { rows, view }
  if (!hasScrolled) {
    hasScrolled = true
    requestAnimationFrame(() => document.getElementById('selection')?.scrollIntoView({ block: 'nearest' }))
  }
  const drawing = rows.length ? chart(rows, view) : null
  return [
    element('div', { class: 'headline' }, element('p', { id: 'verdict' }, headline(rows, timeline)),
      element('p', { id: 'period', class: 'note' }, `${minute(timeline.since)} to ${minute(timeline.until)} · `,
        element('a', { href: here({ ...fixed(view.since, view.hours), cursor }) }, 'Permanent link'))),
    periodControls(view),
    problemChoices(timeline),
    filterControls(timeline),
    element('div', {}, labelNotice(), timeline.catching_up ? notice('The timeline may be incomplete', timeline.catching_up) : null),
    drawing ?? element('div', { class: 'empty card' }, element('p', {}, problems || Object.values(filters).some(Boolean) ? 'No series matches this filter.' : 'No job has reported yet.')),
    drawing ? [key(drawing), element('div', {}, outageNotice(timeline)), tablePart(rows, isTableOpen)] : null,
    cursor || timeline.next ? element('nav', { class: 'turn', 'aria-label': 'More series' }, cursor ? element('a', { href: here() }, 'First page') : null,
      timeline.next ? element('a', { href: here({ cursor: timeline.next }), rel: 'next' }, 'Next page') : null) : null,
  ]
}

async function loadSelection() {
  const chosen = selected
  if (!chosen) return
  const answers = await askAll(`${pathOf(chosen)}/contract-state${query(PROVISIONAL)}`, `${pathOf(chosen)}/dependencies${query(PROVISIONAL)}`)
    .catch((error) => (error instanceof Refused && error.status !== 401 ? [error, error] : Promise.reject(error)))
  if (chosen === selected) selection = { key: chosen, job: answers[0], links: answers[1] }
}

/** The shortest period that has all runs and outages of the last 24 hours, so that a new site's runs are not one sliver. */
function fittingHours({ rows, outages, next }) {
  const starts = [...rows.flatMap((row) => row.runs.slice(0, 1).map((one) => one.start)), ...outages.map((outage) => outage.since)].map(Date.parse)
  return (starts.length && !next && !problems && !cursor && LENGTHS.find((hours) => latest(hours, Date.now()).since <= Math.min(...starts))) || 24
}

async function load() {
  const period = first.isLive ? latest(fittedHours || first.hours, Date.now()) : first
  const times = { since: new Date(period.since).toISOString(), until: new Date(period.until).toISOString() }
  const request = (wanted) => ask(`/timeline${query({ ...wanted, ...times, problems: problems || 'first', cursor, ...PROVISIONAL })}`)
  const [timeline] = await Promise.all([askFiltered(request), loadSelection()])
  if (first.isLive && !when.hours && !fittedHours) {
    fittedHours = fittingHours(timeline)
    if (fittedHours < period.hours) return load()
  }
  return { timeline, period }
}

async function select(chosen) {
  selected = chosen
  if (!chosen) selection = null
  history.replaceState(null, '', prefixed(here({ cursor })))
  await loadSelection()
  page.redraw(false)
  announcer.replaceChildren(document.querySelector('#selection h2')?.textContent ?? '', ' ', document.querySelector('#selection .note')?.textContent ?? '')
}

const rowOf = (target) => shown?.rows.find((row) => rowKey(row) === target.closest('li')?.dataset.key)

function onClick(event) {
  const drawing = event.target.closest('li > .track')
  const found = drawing && runAt(rowOf(drawing), shown.view, drawing.firstChild.getBoundingClientRect(), event)
  if (found) select(found.key)
}

/** The first key selects a row's latest problem, or else its latest run. */
function onKey(event) {
  if (event.key === 'Escape' && selected) return select('')
  if (!event.target.matches('li > .track') || !(event.key in STEPS || event.key === 'Enter')) return
  event.preventDefault()
  const { runs } = rowOf(event.target)
  const at = runs.findLastIndex((one) => one.key === selected)
  const step = STEPS[event.key] ?? 0
  const neighbours = step < 0 ? runs.slice(0, at).reverse() : runs.slice(at + step)
  const next = at < 0 ? runs.findLast((one) => isProblem(one.state)) ?? runs.at(-1) : neighbours.find((one) => !step || one.key !== selected)
  if (next) select(next.key)
}

function onToggle({ target }) {
  if (target.id !== 'as-table') return
  isTableOpen = target.open
  page.redraw(false)
}

function deselect() {
  document.querySelector('li.selection').previousElementSibling?.querySelector('.track').focus()
  select('')
}

if (chosenPeriod.day) history.replaceState(null, '', prefixed(here({ cursor })))

const content = document.getElementById('content')
const announcer = element('p', { class: 'unseen', role: 'status' })
content.after(announcer)
content.addEventListener('click', onClick)
document.addEventListener('keydown', onKey)
content.addEventListener('toggle', onToggle, true)
keepTeamInMenu()
const page = run({ load, draw, concerns: () => !shown || shown.view.until > Date.now(), actions: { deselect } })
