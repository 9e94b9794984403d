// The contract editor. It is placed outside the part of the page that `run` redraws, so an update never loses typed text.

import { perform } from './shared/action.js'
import { isOperator } from './shared/alerts.js'
import { ask, contractPath, pathOf, query, Refused } from './shared/api.js'
import { attainedPercent } from './shared/attainment.js'
import { element, table, users } from './shared/elements.js'
import { count, plural, time, unmet } from './shared/words.js'

const DAYS = 30
const SHOWN = 100 // changed runs
const TIMEOUT_MS = 90_000 // milliseconds; the API gives up earlier
const OUTCOMES = { SATISFIED: 'Succeeded', VIOLATED: 'Failed or missed', EXPIRED: 'Timed out', UNPROVEN: 'Result unknown', CANCELLED: 'Cancelled', OPEN: 'Open', NONE: 'Not expected' }
const template = (tenant) => `apiVersion: finality.dev/v1alpha1
kind: StatefulJob  # Every contract has this kind.
metadata:
  name: nightly
  tenant: ${JSON.stringify(tenant)}
spec:
  selector:
    series: nightly
  limits:
    runTime: 1h
  deadline: 6h
`

const sentence = (text) => `${text.includes(': ') ? text : text[0].toUpperCase() + text.slice(1)}.`
const outcome = (code) => element('span', { class: ['VIOLATED', 'EXPIRED', 'UNPROVEN'].includes(code) ? 'bad' : null }, OUTCOMES[code] ?? code)

/** A missed run that only the preview reports has no page. */
function change(run) {
  const name = users(run.name || run.series || run.key)
  const why = run.after === 'NONE' ? [] : Object.keys(run.delta).map((item) => element('div', {}, unmet(run, item)))
  return [run.key, [run.before === 'NONE' ? name : element('a', { href: pathOf(run.key) }, name), time(run.began),
    outcome(run.before), outcome(run.after), run.before === 'NONE' ? 'This run never started.' : why]]
}

function previewOf({ history, selected, objectives, notes }) {
  const codes = Object.keys(OUTCOMES).filter((code) => history.before[code] || history.after[code])
  const changes = history.changes.slice(0, SHOWN)
  return [
    element('h3', {}, `Preview of the last ${DAYS} days`),
    element('p', {}, element('strong', { id: 'editor-verdict' }, `${plural(history.newly_missed, 'run')} would newly have a problem, ${count(history.no_longer_missed)} would no longer.`),
      selected ? ` The contract selects ${plural(selected, 'run')}.` : ' The contract selects no stored run. Check its metadata and its selector.'),
    objectives.filter((one) => one.attained !== null).map((one) => element('p', {}, `The objective of ${one.target}% would be ${one.verdict}, with ${attainedPercent(one)}.`)),
    codes.length ? table('Its runs and affected downstream runs', ['Outcome', '#Stored', '#Preview'],
      codes.map((code) => [code, [outcome(code), count(history.before[code] ?? 0), count(history.after[code] ?? 0)]]), 'figures') : null,
    changes.length ? table(changes.length < history.changed ? `${changes.length} of the ${count(history.changed)} runs that would change` : 'Runs that would change',
      ['Run', 'Started', 'Stored', 'Preview', 'Unmet'], changes.map(change)) : null,
    element('h3', {}, 'What the preview leaves out'),
    element('ul', { id: 'editor-notes' }, notes.map((note) => element('li', {}, users(sentence(note))))),
  ]
}

function faultList(faults, area) {
  const select = (line) => {
    const all = area.value.split('\n')
    const start = all.slice(0, line - 1).reduce((sum, one) => sum + one.length + 1, 0)
    area.focus()
    area.setSelectionRange(start, start + (all[line - 1] ?? '').length)
  }
  return faults.length ? element('ul', { id: 'editor-faults' }, faults.map((fault) => {
    const jump = fault.line ? element('button', { type: 'button', class: 'quiet' }, `Line ${fault.line}`) : null
    jump?.addEventListener('click', () => select(fault.line))
    return element('li', {}, jump, ' ', element('strong', { class: fault.warning ? null : 'bad' }, fault.warning ? 'Warning: ' : 'Error: '),
      element('code', {}, users(fault.path)), ' ', users([fault.reason, fault.suggestion].filter(Boolean).join('; ')))
  })) : null
}

/** Adds the editor to the page, and returns the function that opens it for a contract's name, YAML text and version, or for a
 * new contract of a tenant. `done` is called after a contract was applied. */
export function contractEditor(done) {
  const button = (text, kind) => element('button', { type: 'button', class: kind }, text)
  const [check, apply, close] = [button('Check and preview'), button('Apply'), button('Close', 'quiet')]
  const area = element('textarea', { id: 'editor-text', rows: 18, wrap: 'off', spellcheck: 'false', autocapitalize: 'off', autocomplete: 'off' })
  const [title, status, result] = [element('h2', { id: 'editor-title' }), element('p', { id: 'editor-status', role: 'status' }), element('div')]
  const editor = element('section', { id: 'editor', class: 'card', 'aria-labelledby': 'editor-title', hidden: true },
    title, element('label', { for: 'editor-text' }, 'Contract as YAML'), area, element('div', { class: 'buttons' }, check, apply, close), status, result)
  const state = { saved: '', previewed: null, busy: false, opener: null, read: null, replaces: '' }

  const say = (text) => {
    status.removeAttribute('data-phase')
    status.replaceChildren(text)
  }
  const show = (...parts) => result.replaceChildren(...element('div', {}, parts).childNodes)
  const enable = () => {
    for (const [one, may] of [[check, true], [apply, state.previewed === area.value]]) {
      if (may && !state.busy) one.removeAttribute('aria-disabled')
      else one.setAttribute('aria-disabled', 'true')
    }
  }
  const isDirty = () => !editor.hidden && area.value !== state.saved
  const mayDiscard = () => !state.busy && (!isDirty() || confirm('Discard your changes to the contract?'))
  const onClick = (one, progress, work) => one.addEventListener('click', () => perform(one, async (showProgress) => {
    state.busy = true
    enable()
    try {
      return element('span', {}, await work(area.value, showProgress))
    } finally {
      state.busy = false
      enable()
    }
  }, { place: status, progress }))

  /** The version that applying would replace. It is '' unless the text still names the contract that was opened. */
  const readVersion = ({ tenant, name }) => (state.read?.tenant === tenant && state.read.name === name ? state.read.version : '')

  /** Shows what someone else has applied, and lets the user continue from that version after reading it. */
  const showConflict = async ({ tenant, name }, current) => {
    const terms = current && await ask('/monitors/terms', { method: 'POST', body: { tenant, contract: name } })
    const accept = button(terms ? 'Replace this version with my text' : 'Add the contract again', 'quiet')
    accept.addEventListener('click', () => {
      state.read = { tenant, name, version: terms?.version ?? '' }
      check.focus()
      check.click()
    })
    show(terms ? [element('h3', {}, 'The version that is applied now'), element('pre', { id: 'editor-current', tabindex: '0' }, terms.text)] : null, element('p', {}, accept))
    throw new Refused(409, terms ? 'Someone has changed this contract since you opened it. Copy what you want to keep from their version into your text.'
      : 'Someone has removed this contract since you opened it.')
  }

  onClick(check, 'Checking…', async (text, showProgress) => {
    state.previewed = null
    const [found, session] = await Promise.all([ask('/contracts/check', { method: 'POST', body: { text } }), ask('/session')])
    const faults = faultList(found.flatMap((one) => one.faults), area)
    show(faults)
    if (found.some((one) => !one.ok)) return 'The contract has errors. Correct them, and check it again.'
    if (found.length !== 1) return 'The editor takes one contract at a time.'
    const [target] = found
    const { contracts: [current] } = await ask(`/contracts/search${query({ tenant: target.tenant, name: target.name })}`)
    state.replaces = readVersion(target)
    if (current && !state.replaces) {
      show(faults, element('p', {}, element('a', { href: contractPath(target.tenant, target.name) }, 'View the existing contract')))
      throw new Refused(409, `The contract ${target.name} already exists. Choose another name, or edit it on its own page.`)
    }
    if (![state.replaces, target.version].includes(current?.version ?? '')) await showConflict(target, current)
    showProgress(`Evaluating the runs of the last ${DAYS} days…`)
    show(faults, previewOf(await ask('/contracts/dry-run', { method: 'POST', body: { contract: text, history: `${DAYS}d` }, timeoutMs: TIMEOUT_MS })))
    if (area.value !== text) return 'The text has changed since this preview. Preview it again.'
    apply.hidden = !isOperator(session)
    state.previewed = text
    const effect = !current ? 'Apply adds the contract ' : current.version === target.version ? 'This is the applied version of ' : 'Apply replaces the contract '
    return apply.hidden ? 'Only operators can apply contracts.'
      : [effect, element('strong', {}, users(target.name)), ' in the tenant ', element('strong', {}, users(target.tenant)), '. Stored outcomes do not change.']
  })
  onClick(apply, 'Applying…', async (text) => {
    const row = await ask('/contracts', { method: 'PUT', body: { text, if_version: state.replaces } }).catch((error) => {
      if (error.status !== 409) throw error
      state.previewed = null
      done()
      throw new Refused(409, 'Someone has changed this contract since your preview, so nothing was applied. Select “Check and preview” to see their change.')
    })
    Object.assign(state, { saved: text, previewed: null, read: { tenant: row.tenant, name: row.name, version: row.version } })
    show(faultList(row.warnings, area))
    done()
    return ['Applied ', element('a', { href: contractPath(row.tenant, row.name) }, users(row.name)), ` as version ${row.version}. It applies to runs that start from now on.`]
  })
  area.addEventListener('input', () => {
    if (state.previewed !== null) say(state.previewed === area.value ? '' : 'The text has changed since this preview. Preview it again.')
    enable()
  })
  close.addEventListener('click', () => {
    if (!mayDiscard()) return
    editor.hidden = true
    state.opener?.focus()
  })
  addEventListener('beforeunload', (event) => isDirty() && event.preventDefault())
  document.getElementById('title').after(editor)

  return (given, tenant) => {
    if (!mayDiscard()) return area.focus()
    Object.assign(state, { saved: given?.text ?? template(tenant), previewed: null, opener: document.activeElement, read: given && { tenant, name: given.name, version: given.version } })
    area.value = state.saved
    title.replaceChildren(...(given ? ['Edit ', users(given.name)] : ['New contract']))
    apply.hidden = true
    editor.hidden = false
    say('Preview the contract to see which runs it would have judged differently.')
    show()
    enable()
    area.setSelectionRange(0, 0)
    return area.focus()
  }
}
