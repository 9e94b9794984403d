// "Monitor this": the dialogs that give one series, or several, a contract and a destination, and that edit them later.

import { errorText } from './action.js'
import { button, dataOf, isOperator } from './alerts.js'
import { ask, contractPath, Refused } from './api.js'
import { checkAudience, warnFirst } from './audience.js'
import { dialog, field } from './dialog.js'
import { element, notice, section, users } from './elements.js'
import { NONE, optionalRules } from './monitor_rules.js'
import { badge } from './states.js'
import { inTenant } from './tenant_choice.js'
import { termList } from './terms.js'
import { count, minute, time } from './words.js'
import { textOf, whatHappened } from './wordings.js'

const TIMEOUT_MS = 90_000 // milliseconds for the dry run on a series' history
const TYPING = 500 // milliseconds after the last key, before the proposal is renewed
const AT_ONCE = 25 // series in one dialog
const OTHER_SCHEDULE = { cron: 'every', every: 'cron' } // A value in one of these fields replaces the other.
const LINE = { autocomplete: 'off', spellcheck: 'false', autocapitalize: 'off' }

const post = (operation, body) => ask(`/monitors/${operation}`, { method: 'POST', body, timeoutMs: TIMEOUT_MS })
const propose = (body) => post('propose', body).catch((error) => (error instanceof Refused ? error : Promise.reject(error)))
const apply = (body) => post('apply', { ...body, wait: 0 })
const problem = (error) => element('p', { class: 'notice', 'data-phase': 'error' }, users(errorText(error)))
const namesIn = (text) => text.split('\n').map((line) => line.trim()).filter(Boolean) // A name can contain commas.
const destinationsIn = (text) => text.split(/[\s,]+/).filter(Boolean)
const fill = (place, ...parts) => place.replaceChildren(...element('div', {}, parts).childNodes)

/** The name of the contract that applies to a series, or '' if it has none. */
export const contractOf = (series) => series.contract ?? (series.last_run.contract === 'default' ? '' : series.last_run.contract)
const mayMonitor = (series, session) => isOperator(session) && !contractOf(series) && !series.retired
const subjectOf = ({ tenant, name }) => ({ tenant, name })

/** The offer on the page of a series without a contract. */
export const monitorOffer = (series, session) => (mayMonitor(series, session)
  ? offer('This series is not monitored, so a run that hangs or never starts goes unnoticed.', button('monitor', 'Monitor this', subjectOf(series)))
  : null)

/** The section with the terms of a series' contract. terms: the result of `loadTerms`, or null. schedule: a sentence. */
export function monitorPart(series, terms, schedule) {
  if (!terms || terms.status === 404) return null
  const repeated = [`It applies to runs of the series ${series.name}.`, `Its schedule is ${terms.schedule}.`]
  const parts = terms instanceof Refused ? termList(terms)
    : [element('p', { class: 'lead' }, users(schedule)), termList({ ...terms, notices: terms.notices.filter((sentence) => !repeated.includes(sentence)) })]
  return section('monitor', 'What is expected', parts,
    element('p', { class: 'note' }, 'Finality stores this as the contract ', element('a', { href: contractPath(series.tenant, contractOf(series)) }, users(contractOf(series))),
      terms.is_editable ? '.' : ', which you can edit on its page.'))
}

/** The button that edits those terms, or null if the user cannot, or if they also apply to other series. */
export const editButton = (series, terms, session) => (terms?.is_editable && isOperator(session) ? button('editMonitor', 'Edit expectations…', subjectOf(series)) : null)

/** The offer on the page of a monitored series that runs on several hosts, if its contract does not expect each. */
export function splitOffer(series, terms, session) {
  const split = terms?.offered_split
  if (!split || !isOperator(session) || series.retired) return null
  return offer([users(split.finding), ' Finality does not notice if one of them stops.'],
    button('editMonitor', `Expect each ${split.label}…`, { ...subjectOf(series), split_by: split.label }))
}

/** The offer below a list of series. */
export function monitorSeveralOffer(list, session) {
  const open = list.filter((series) => mayMonitor(series, session))
  if (!open.length) return null
  return offer(`${count(open.length)} of these series ${open.length === 1 ? 'is' : 'are'} not monitored, so a run that hangs or never starts goes unnoticed.`,
    open.length === 1 ? button('monitor', 'Monitor this', subjectOf(open[0]))
      : button('monitorSeveral', open.length > AT_ONCE ? `Monitor the first ${AT_ONCE}` : 'Monitor these', open.slice(0, AT_ONCE).map(subjectOf)))
}

/** A sentence with the button that acts on it. */
export const offer = (sentence, action) => element('ul', { class: 'alerts card offer', 'data-key': `offer ${action.dataset.do}` },
  element('li', {}, element('div', {}, sentence), element('div', { class: 'buttons' }, action)))

const missList = ({ misses }) => (misses.length ? element('ul', { class: 'misses' }, misses.map((miss) => element('li', {}, minute(miss.time), ': ', users([miss.member, whatHappened(miss), textOf(miss, 'detail')].filter(Boolean).join(': '))))) : null)
const yaml = ({ text }, isOpen) => element('details', { open: isOpen }, element('summary', {}, 'Show the YAML'), element('pre', { tabindex: '0' }, text))

function allowedNote({ allowed_channels: channels, allowed_domains: domains }) {
  const choices = [...channels, ...domains.map((domain) => `…@${domain}`)]
  return choices.length ? ['Allowed: ', users(choices.join(', '))] : 'This site allows no channel or mail domain yet. Its operators can add them to the configuration.'
}

const destinationField = (hint) => element('div', {}, field('notify', 'Slack channels or mail addresses', 'input', { ...LINE, maxlength: 3000 }), hint)

function explanation(found, showsYaml, isUpdate) {
  return [
    found.warnings.map((warning) => notice('Warning', users(warning))),
    isUpdate ? [element('h3', {}, 'What changes'), found.changes.length
      ? element('ul', { class: 'changes' }, found.changes.map((change) => element('li', {}, users(change)))) : element('p', {}, 'Nothing so far.')] : null,
    element('h3', {}, 'What Finality will notice'), termList(found),
    element('p', {}, found.warnings.includes(found.audience) ? null : users(found.audience), found.next_run ? [' The next run is due on ', time(found.next_run), '.'] : null),
    found.remarks.length ? element('p', { class: 'note' }, users(found.remarks.join(' '))) : null,
    element('h3', {}, 'What would have paged'), element('p', {}, found.history), missList(found),
    yaml(found, showsYaml),
  ]
}

/** Only the values that the user has edited are sent. The others follow the proposal, or stay as they are in an update. */
function monitorOne({ split_by: split, ...subject }, done, isUpdate = false) {
  const hint = element('p', { class: 'note hint' })
  const preview = element('div', { class: 'proposal', role: 'status' }, element('p', { 'data-phase': 'progress' }, 'Reading the past runs…'))
  const rules = optionalRules(split)
  const fields = element('div', { class: 'monitor' },
    element('div', { class: 'terms pair' },
      field('cron', 'Schedule, as in a crontab', 'input', { ...LINE, maxlength: 4000 }),
      field('every', 'Or at least every', 'input', { ...LINE, maxlength: 32, placeholder: 'such as 6h' })),
    element('div', { class: 'terms' },
      field('schedule-zone', 'Time zone', 'input', { ...LINE, name: 'zone', maxlength: 64, placeholder: 'UTC' }), // The footer has the ID zone.
      field('grace', 'Grace for a late start', 'input', { ...LINE, maxlength: 32, placeholder: 'such as 5m' }),
      field('deadline', 'Deadline', 'input', { ...LINE, maxlength: 32, placeholder: 'such as 2h' })),
    element('div', { class: 'terms pair' },
      field('after', 'Runs after these series, one on each line', 'textarea', { ...LINE, rows: 2, maxlength: 4200, placeholder: 'none' }),
      field('after_within', 'Which succeeded within', 'input', { ...LINE, maxlength: 32, placeholder: 'such as 1d' })),
    rules.element, destinationField(hint), preview)
  const input = (name) => fields.querySelector(`[name=${name}]`)
  const edited = new Set()
  const filled = new Set() // Clearing a field that the proposal has filled removes its value.
  let seenVersion = null
  let shown = null
  let timer = 0

  const request = () => {
    const text = (name, cleared = NONE) => input(name).value.trim() || (filled.has(name) ? cleared : '')
    const values = {
      cron: text('cron').split(';').map((line) => line.trim()).join('\n'),
      every: text('every'),
      zone: text('zone', 'UTC'),
      grace: text('grace'),
      deadline: text('deadline'),
      notify: destinationsIn(input('notify').value),
      after: namesIn(input('after').value),
      after_within: text('after', '') ? text('after_within') : '',
    }
    const isSent = (name) => edited.has(name) || (name === 'zone' && edited.has('cron') && !isUpdate)
    return { ...subject, update: isUpdate, ...Object.fromEntries(Object.entries(values).filter(([name]) => isSent(name))), ...rules.values() }
  }
  const renew = async () => {
    const asked = JSON.stringify(request())
    const found = await propose(request())
    if (asked !== JSON.stringify(request())) return
    shown = null
    if (found instanceof Refused) return fill(preview, problem(found))
    const values = { cron: found.cron.trim().replaceAll('\n', '; '), zone: found.zone, grace: found.grace, deadline: found.deadline, notify: found.notify.join(', '),
      every: found.interval, after: found.after.join('\n'), after_within: found.after_within }
    for (const [name, value] of Object.entries(values)) {
      if (edited.has(name)) continue
      input(name).value = value
      if (value) filled.add(name)
    }
    input('cron').placeholder = found.schedule && !found.cron && !found.interval ? found.schedule : 'such as 0 3 * * *'
    rules.show(found)
    seenVersion ??= found.current_version
    fill(hint, allowedNote(found))
    fill(preview, explanation(found, Boolean(preview.querySelector('details[open]')), isUpdate))
    shown = found
  }
  const send = async () => {
    if (!shown) {
      clearTimeout(timer)
      await renew()
      if (!shown || !edited.size || shown.warnings.length) throw new Refused(0, 'Review the proposal first.')
    }
    try {
      return await apply({ ...request(), version: shown.version, if_version: seenVersion, ...(!isUpdate && { notify: shown.notify }) })
    } catch (error) {
      if (error.status === 409) seenVersion = null // The renewed proposal shows the other change.
      renew()
      throw error
    }
  }

  fields.addEventListener('input', (event) => {
    const replaced = event.target.value && OTHER_SCHEDULE[event.target.name]
    if (replaced) {
      input(replaced).value = ''
      edited.delete(replaced)
    }
    edited.add(event.target.name)
    shown = null
    clearTimeout(timer)
    timer = setTimeout(() => fields.isConnected && renew(), TYPING)
  })
  dialog(inTenant([isUpdate ? 'Expectations of ' : 'Monitor ', users(subject.name)], subject.tenant), fields, isUpdate ? 'Save' : 'Start monitoring', send, done)
  renew()
}

function summary(found) {
  const schedule = found.schedule ? `Schedule ${found.schedule}` : 'No schedule'
  const split = found.split_by.length ? `, on each ${found.split_by.join(' and ')}` : ''
  return [
    element('p', {}, `${schedule}${split}, ${found.deadline ? `deadline ${found.deadline}` : 'no deadline'}. ${found.history}`),
    found.blind_spots.length ? termList({ blind_spots: found.blind_spots }) : null,
    element('details', {}, element('summary', {}, 'Details and YAML'), termList({ notices: found.notices }),
      missList(found), element('pre', { tabindex: '0' }, found.text)),
  ]
}

/** Each series is proposed and applied by itself, so a problem with one does not hold back the others. */
async function monitorSeveral(subjects, done) {
  const showsTenant = new Set(subjects.map((subject) => subject.tenant)).size > 1
  const rows = subjects.map((subject) => ({ subject, box: element('input', { type: 'checkbox', checked: true }), body: element('div', {}, element('p', { class: 'note' }, 'Reading the past runs…')) }))
  const hint = element('p', { class: 'note hint' })
  const fields = element('div', { class: 'monitor' }, destinationField(hint), element('ul', { class: 'several' }, rows.map(({ subject, box, body }) =>
    element('li', {}, element('label', {}, box, element('strong', {}, users(subject.name)), showsTenant ? element('span', { class: 'tag' }, users(subject.tenant)) : null), body))))
  const notify = fields.querySelector('[name=notify]')

  const finish = (row, ...parts) => {
    row.box.checked = false
    row.box.disabled = true
    fill(row.body, parts)
  }
  const review = async (row, error = null) => {
    const found = await propose(row.subject)
    if (found instanceof Refused) return finish(row, problem(found))
    row.found = found
    fill(row.body, error && problem(error), summary(found))
    if (hint.hasChildNodes()) return
    fill(hint, allowedNote(found))
    if (!showsTenant) notify.value ||= found.notify.join(', ')
  }
  const send = async () => {
    const chosen = rows.filter((row) => row.box.checked)
    if (!chosen.length) throw new Refused(0, 'Select at least one series.')
    if (chosen.some((row) => !row.found)) throw new Refused(0, 'Wait until all proposals are shown.')
    let failed = 0
    for (const row of chosen) {
      try {
        await apply({ ...row.subject, notify: destinationsIn(notify.value), version: row.found.version, if_version: row.found.current_version })
        finish(row, element('p', {}, badge('succeeded', 'Monitored')))
      } catch (error) {
        if (!(error instanceof Refused)) throw error
        await review(row, error)
        failed += 1
      }
    }
    if (!failed) return
    done()
    throw new Refused(0, `${count(failed)} of ${count(chosen.length)} series could not be monitored. The list shows why.`)
  }

  const check = async () => {
    const chosen = destinationsIn(notify.value).length ? [] : rows.filter((row) => row.box.checked)
    const answers = await Promise.all(chosen.map(({ subject }) => checkAudience({ tenant: subject.tenant, series: subject.name })))
    const unheard = answers.filter((answer) => answer.warning).length
    return { warning: `the alerts of ${count(unheard)} of these series would reach no one, so enter a channel or an address`, is_caused_by_change: unheard > 0 }
  }

  dialog(showsTenant ? 'Monitor several series' : inTenant('Monitor several series', subjects[0].tenant), fields, 'Start monitoring', warnFirst(check, send), done)
  for (const row of rows) if (fields.isConnected) await review(row)
}

/** What the buttons do, for `run`. `done` is called after each change. */
export const monitorActions = (done) => ({
  monitor: (pressed) => monitorOne(dataOf(pressed), done),
  editMonitor: (pressed) => monitorOne(dataOf(pressed), done, true),
  monitorSeveral: (pressed) => monitorSeveral(dataOf(pressed), done),
})
