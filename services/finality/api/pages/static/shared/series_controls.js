// What people have set for a series, with the dialogs that edit, pause, rename, retire, delete and share it, and that excuse a run.

import { errorText } from './action.js'
import { button, dataOf, isOperator } from './alerts.js'
import { ask, partsOf, query, Refused, seriesPath } from './api.js'
import { checkAudience, warnFirst } from './audience.js'
import { dialog, field } from './dialog.js'
import { element, facts, notice, users } from './elements.js'
import { actionRow } from './menu.js'
import { prefixed } from './prefix.js'
import { labelTexts, parseLabels, profileFacts, splitList } from './profile.js'
import { isProblem } from './states.js'
import { inTenant } from './tenant_choice.js'
import { hasSeveralTenants } from './tenants.js'
import { relative, time, zoneName } from './words.js'

const TYPING_PAUSE = 400 // milliseconds
const FIELDS = ['owner', 'description', 'runbook', 'severity']
const SEVERITIES = ['critical', 'error', 'warning', 'info']

const post = (path, body) => ask(path, { method: 'POST', body })
const reasonField = (required = true) => field('reason', required ? 'Reason' : 'Reason (optional)', 'input', { required, maxlength: 200, autocomplete: 'off' })
const decision = ({ by, at, reason }) => [reason ? [users(reason), ' '] : null, element('span', { class: 'note' }, '(', users(by), ', ', relative(at), ')')]

/** The validator closes alerts a moment after a change, so the page is loaded a second time. */
const twice = (reload) => () => {
  reload()
  setTimeout(reload, 3000)
}

/** The URL of a series for a user who knows it by a former name. */
export const renamedPath = (tenant, name, former) => `/series${query({ tenant, name, former })}`

/** The URL of the list of deleted series, which then leads with this one. */
export const deletedPath = (tenant, name) => `/deleted${query({ tenant, name })}`

const seriesLink = (tenant, name) => element('a', { href: seriesPath(tenant, name) }, users(name))
const memberTitle = ({ labels }) => labelTexts(labels).join(', ')

/** Says that a series is paused, retired or renamed, by whom and why. */
export function stateNotice({ paused, retired, renamed_from: formerNames = [] }) {
  const former = new URLSearchParams(location.search).get('former')
  if (retired) return notice('Retired until it runs again', decision(retired))
  if (paused?.contract) return notice('Paused without an end', 'no run is expected, so no one is told if it stops running.')
  if (paused) return notice(['Paused until ', time(paused.until)], decision(paused))
  return formerNames.includes(former) ? notice(['Renamed from ', users(former)], 'both names are one series, so the former one still works.') : null
}

/** Says that a new series runs in the slots of a missing one. */
export const successorNotice = (tenant, successor) => (successor
  ? notice('This job may have been renamed', ['the new series ', seriesLink(tenant, successor),
    ' runs at the times that this one is missing. If it is the same job, select “Rename…” on the old series’ page, so that both names become one series.'])
  : null)

export const audienceNotice = (series) => (series.notifies_no_one
  ? notice('This series notifies no one', 'its failures would reach no receiver or destination. Choose one under “Destinations” below.')
  : null)

/** The description and the other settings of a series. */
export function settingsCard(series) {
  const { repeating_pause: repeating, retired_members: members = [], renamed_from: formerNames = [] } = series
  const pairs = [
    ...profileFacts(series), series.shared_with.length && ['Shared with', users(series.shared_with.join(', '))],
    formerNames.length && ['Renamed from', users(formerNames.join(', '))],
    repeating && ['Repeating pause', users(`Every ${repeating.every} ${repeating.zone} for ${repeating.duration}`), element('span', { class: 'place' }, decision(repeating))],
    ...members.map((member) => ['Retired member', users(memberTitle(member)), element('span', { class: 'place' }, decision(member))]),
  ].filter(Boolean)
  return element('div', { id: 'about' },
    series.description ? element('p', { class: 'description' }, users(series.description)) : null,
    pairs.length ? facts(pairs) : element('p', { class: 'description note' }, 'This series has no owner or runbook.'))
}

/** The buttons that the user's role allows. `edit` and `silence` are two of them, and may be null. */
export function seriesButtons(series, session, edit, silence) {
  if (!isOperator(session)) return null
  const isStopped = series.retired || (series.paused && !series.paused.every)
  const isAdmin = session.role === 'admin'
  const mayHaveNeighbours = hasSeveralTenants() || (session.tenants && series.tenant !== 'default') // A team's token sees no other tenant.
  const first = [isStopped ? button('resume', 'Resume…', null) : null, edit, button('describe', 'Edit details…', null)].filter(Boolean)
  return actionRow(series.name, ...first, silence, isStopped ? null : button('pause', 'Pause…', null),
    series.repeating_pause ? button('stopRepeating', 'End repeating pause…', null) : null,
    button('rename', 'Rename…', null), series.renamed_from?.length ? button('undoRename', 'Undo the rename…', { tenant: series.tenant, name: series.name, formerNames: series.renamed_from }) : null,
    isAdmin && mayHaveNeighbours ? button('share', 'Share…', null) : null, isAdmin && series.shared_with.length ? button('unshare', 'Stop sharing…', null) : null,
    series.retired ? null : button('retire', 'Retire…', null), button('remove', 'Delete…', null))
}

/** Only changed fields are sent, so that the others keep following the contract. */
function describe(series, done) {
  const input = (name, label, more) => field(name, label, 'input', { value: series[name], maxlength: 500, autocomplete: 'off', ...more })
  const own = Object.entries(series.labels).filter(([name]) => series.overridden.includes(`labels.${name}`))
  const labelChanges = (text) => ({ ...Object.fromEntries(own.map(([name]) => [name, ''])), ...parseLabels(splitList(text)) })
  const fields = [
    input('owner', 'Owner', { maxlength: 100 }), input('description', 'Description'), input('runbook', 'Runbook link', { inputmode: 'url', placeholder: 'https://' }),
    field('severity', 'Severity', 'select', {}, element('option', { value: '' }, 'Default'), SEVERITIES.map((value) => element('option', { value, selected: value === series.severity }, value))),
    field('label', 'Additional labels, such as team=data, tier=1', 'input', { value: labelTexts(Object.fromEntries(own)).join(', '), autocomplete: 'off', spellcheck: 'false' }),
  ]
  const before = Object.fromEntries(fields.map(({ lastChild: control }) => [control.name, control.value]))
  const changes = (values) => ({
    labels: values.label === before.label ? {} : labelChanges(values.label),
    ...Object.fromEntries(FIELDS.filter((name) => values[name] !== before[name]).map((name) => [name, values[name].trim()])),
  })
  const check = (values) => {
    const { owner, labels } = changes(values)
    return checkAudience({ tenant: series.tenant, series: series.name, owner, labels })
  }
  dialog(inTenant(['Details of ', users(series.name)], series.tenant), [
    element('p', {}, 'Clear a field to return to its default, such as the value in a contract’s file.'), fields, reasonField(false),
  ], 'Save', warnFirst(check, (values) => post('/series/settings', { tenant: series.tenant, name: series.name, reason: values.reason, ...changes(values) })), done)
}

/** A place for the warning that others wait for a series. It is filled when the API has answered. */
function downstreamWarning({ tenant, name, shared_with: shared }) {
  const place = element('div', { role: 'status' })
  post('/series/show', { tenant, name }).then(({ downstream }) => {
    const others = [...downstream.slice(0, 10), ...(downstream.length > 10 ? [`${downstream.length - 10} more`] : []), ...shared.map((one) => `any of tenant ${one}`)]
    if (others.length) place.append(notice('These run after this series, and will fail without its runs', users(others.join(', '))))
  }, (error) => {
    if (!(error instanceof Refused)) throw error
    place.append(notice('Finality could not check what runs after this series', error.detail))
  })
  return place
}

/** Returns the series' members and its likely new name. Without them, a dialog only offers less. */
const detailOf = ({ tenant, name }) => ask(`/series/detail${query({ tenant, name })}`)
  .catch((error) => (error instanceof Refused ? { members: [], successor: '' } : Promise.reject(error)))

/** Lists in `place` what a rename or a deletion would do, unless `isOutdated` returns true by the time that is known. */
export async function preview(place, path, body, isOutdated = () => false) {
  const parts = await post(path, { ...body, dry_run: true }).then(({ changes, remarks, audience }) => [
    element('ul', {}, [...changes, ...remarks].map((line) => element('li', {}, users(line)))), audience ? notice('Warning', users(`${audience.warning}.`)) : null,
  ], (error) => (error instanceof Refused ? notice('This is not possible', users(errorText(error))) : Promise.reject(error)))
  if (!isOutdated()) place.replaceChildren(element('div', {}, parts))
}

/** A place for the choice between the whole series and one of its members. It is filled when the API has answered. */
function memberChoice(series) {
  const place = element('div')
  const labels = [undefined]
  detailOf(series).then((detail) => {
    const members = new Map(detail.members.map((member) => [memberTitle(member), member.labels]).filter(([title]) => title).sort())
    if (members.size < 2) return
    labels.push(...members.values())
    const options = ['The whole series', ...[...members.keys()].map((title) => `Only ${title}`)].map((text, value) => element('option', { value }, text))
    place.append(field('labels', 'What to retire', 'select', {}, options), element('p', { class: 'note' }, 'If you retire only one member, the others are still monitored.'))
  })
  return { place, labelsOf: (values) => labels[values.labels ?? 0] }
}

function rename(series) {
  const { tenant, name } = series
  const place = element('div', { role: 'status' })
  const nameField = field('new_name', 'New name', 'input', { required: true, maxlength: 256, autocomplete: 'off', spellcheck: 'false' })
  const typed = () => nameField.lastChild.value.trim()
  const body = () => ({ tenant, name, new_name: typed() })
  const refresh = () => {
    const asked = typed()
    if (asked) preview(place, '/series/rename', body(), () => typed() !== asked)
    else place.replaceChildren()
  }
  let timer = 0
  nameField.addEventListener('input', () => {
    clearTimeout(timer)
    timer = setTimeout(refresh, TYPING_PAUSE)
  })
  detailOf(series).then(({ successor }) => {
    nameField.lastChild.value ||= successor
    refresh()
  })
  const check = async () => (await post('/series/rename', { ...body(), dry_run: true })).audience ?? {}
  dialog(inTenant(['Rename ', users(name), '?'], tenant), [element('p', {}, 'Use this when the job reports under a new name. Finality does not change the job itself.'), nameField, place, reasonField(false)],
    'Rename', warnFirst(check, ({ reason }) => post('/series/rename', { ...body(), reason })), () => location.assign(prefixed(renamedPath(tenant, typed(), name))))
}

/** A whole day suits a single pause but not a maintenance window, so a repetition clears that default. */
function pauseFields(series) {
  const duration = field('duration', 'Duration, such as 12h or 3d', 'input', { required: true, value: '1d', maxlength: 64, autocomplete: 'off' })
  const every = field('every', 'Repeat at, such as Sat 22:00 or 22:00 (optional)', 'input', { maxlength: 200, autocomplete: 'off' })
  const zone = field('pause-zone', 'Time zone of a repeating pause', 'input', { name: 'zone', value: zoneName(), maxlength: 200, autocomplete: 'off', spellcheck: 'false' })
  let isChosen = false
  duration.addEventListener('input', () => (isChosen = true))
  every.addEventListener('input', () => isChosen || (duration.lastChild.value = every.lastChild.value ? '' : '1d'))
  const existing = series.repeating_pause
  return [downstreamWarning(series), reasonField(), duration, every, zone,
    existing ? element('p', { class: 'note' }, 'A new repeating pause replaces the one every ', users(existing.every), '.') : null]
}

function remove({ tenant, name }) {
  const place = element('div', { role: 'status' })
  preview(place, '/series/delete', { tenant, name })
  dialog(inTenant(['Delete ', users(name), '?'], tenant), [element('p', {}, 'Use this for a job that was only a test. To keep its page, retire it instead.'), place, reasonField(false)],
    'Delete', ({ reason }) => post('/series/delete', { tenant, name, reason }), () => location.assign(prefixed(deletedPath(tenant, name))))
}

/** What the buttons of `seriesButtons` do. `current` returns the series, and `done` is called after each change. */
export function seriesActions(current, done) {
  const change = (operation, verb, effect, fields, convert = () => ({})) => {
    const { tenant, name } = current()
    dialog(inTenant([`${verb} `, users(name), '?'], tenant), [element('p', {}, effect), fields], verb, (values) => post(`/series/${operation}`, { tenant, name, ...values, ...convert(values) }), twice(done))
  }
  return {
    describe: () => describe(current(), done),
    pause: () => change('pause', 'Pause', 'No runs are expected during the pause, and alerts about missed runs close. Finality does not stop the job, and still judges any run that it reports.',
      pauseFields(current()), ({ every, zone }) => ({ every: every.trim(), zone: every.trim() ? zone.trim() : '' })),
    stopRepeating: () => change('resume', 'Stop pausing', 'The repeating pause ends, and runs are expected in its windows again.', reasonField(false), () => ({ repeating: true })),
    rename: () => rename(current()),
    remove: () => remove(current()),
    resume: () => change('resume', 'Resume', 'The series is listed on the overview, and its runs are expected again from now on.',
      [current().paused?.contract ? notice('This removes the pause from its contract', 'if you keep that in a file, applying that file pauses the series again.') : null, reasonField(false)]),
    retire: () => {
      const { place, labelsOf } = memberChoice(current())
      change('retire', 'Retire', 'Its alerts close, and it leaves the overview. Its history stays, and a new run brings it back.',
        [downstreamWarning(current()), place, reasonField()], (values) => ({ labels: labelsOf(values) }))
    },
    share: () => change('share', 'Share', 'These tenants will see the status of this series and nothing else. Their contracts can then wait for it.',
      [field('tenants', 'Tenants, separated by commas', 'input', { required: true, autocomplete: 'off' }), reasonField(false)], ({ tenants }) => ({ tenants: splitList(tenants) })),
    unshare: () => {
      const shared = current().shared_with
      change('unshare', 'Stop sharing', 'The tenant will no longer see this series, and its contracts that wait for it can no longer be met.',
        [field('tenants', 'Tenant', 'select', {}, shared.map((name, value) => element('option', { value }, name))), reasonField(false)], ({ tenants }) => ({ tenants: [shared[tenants]] }))
    },
  }
}

/** The excuse shown next to a run's outcome, or null. */
export const excuseNote = ({ excuse }) => (excuse ? element('p', { id: 'excuse' }, element('strong', {}, 'Excused: '), decision(excuse)) : null)

/** The button that excuses a miss or withdraws its excuse, or null. */
export function excuseButton(job, session) {
  if (!isOperator(session)) return null
  return job.excuse ? button('unexcuse', 'Withdraw excuse…', job.key) : isProblem(job.state) ? button('excuse', 'Excuse…', job.key) : null
}

export const excuseActions = (done) => ({
  excuse: (pressed) => {
    const job = dataOf(pressed) // The button may refer to a newer run by the time the dialog is submitted.
    dialog(inTenant('Excuse this run?', partsOf(job).tenant), [element('p', {}, 'Its alert closes unless other runs keep it open. The outcome does not change, and your name and reason are shown beside it.'), reasonField()],
      'Excuse', ({ reason }) => post('/excuses', { job, reason }), twice(done))
  },
  unexcuse: (pressed) => {
    const job = dataOf(pressed)
    dialog(inTenant('Withdraw the excuse?', partsOf(job).tenant), [element('p', {}, 'The run counts for the status of its series again. An alert that was closed stays closed.'), reasonField()],
      'Withdraw', ({ reason }) => post('/excuses/withdraw', { job, reason }), done)
  },
})
