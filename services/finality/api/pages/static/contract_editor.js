// The contract editor. It is placed outside the part of the page that `run` redraws, so an update never loses typed text.

import { isOperator } from './shared/alerts.js'
import { ask, contractPath, pathOf, query, Refused } from './shared/api.js'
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
    objectives.filter((one) => one.attained !== null).map((one) => element('p', {}, `The objective of ${one.target}% would be ${one.verdict}, with ${one.attained}%.`)),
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

/** Adds the editor to the page, and returns the function that opens it for a contract's name and YAML text, or for a new contract
 * of a tenant. `done` is called after a contract was applied. */
export function contractEditor(done) {
  const button = (text, kind) => element('button', { type: 'button', class: kind }, text)
  const [check, apply, close] = [button('Check and preview'), button('Apply'), button('Close', 'quiet')]
  const area = element('textarea', { id: 'editor-text', rows: 18, wrap: 'off', spellcheck: 'false', autocapitalize: 'off', autocomplete: 'off' })
  const [title, status, result] = [element('h2', { id: 'editor-title' }), element('p', { id: 'editor-status', role: 'status' }), element('div')]
  const editor = element('section', { id: 'editor', class: 'card', 'aria-labelledby': 'editor-title', hidden: true },
    title, element('label', { for: 'editor-text' }, 'Contract as YAML'), area, element('div', { class: 'buttons' }, check, apply, close), status, result)
  const state = { saved: '', previewed: null, busy: false, opener: null }

  const say = (...parts) => status.replaceChildren(...element('span', {}, parts).childNodes)
  const show = (...parts) => result.replaceChildren(...element('div', {}, parts).childNodes)
  const enable = () => {
    for (const [one, may] of [[check, true], [apply, state.previewed === area.value]]) {
      if (may && !state.busy) one.removeAttribute('aria-disabled')
      else one.setAttribute('aria-disabled', 'true')
    }
  }
  const isDirty = () => !editor.hidden && area.value !== state.saved
  const mayDiscard = () => !state.busy && (!isDirty() || confirm('Discard your changes to the contract?'))
  const onClick = (one, work) => one.addEventListener('click', async () => {
    if (one.hasAttribute('aria-disabled')) return
    state.busy = true
    enable()
    try {
      await work(area.value)
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      say(element('strong', { class: 'bad' }, users(error.detail || error.message)))
    } finally {
      state.busy = false
      enable()
    }
  })

  onClick(check, async (text) => {
    state.previewed = null
    say('Checking…')
    const [found, session] = await Promise.all([ask('/contracts/check', { method: 'POST', body: { text } }), ask('/session')])
    const faults = faultList(found.flatMap((one) => one.faults), area)
    show(faults)
    if (found.some((one) => !one.ok)) return say('The contract has errors. Correct them, and check it again.')
    if (found.length !== 1) return say('The editor takes one contract at a time.')
    say(`Evaluating the runs of the last ${DAYS} days…`)
    show(faults, previewOf(await ask('/contracts/dry-run', { method: 'POST', body: { contract: text, history: `${DAYS}d` }, timeoutMs: TIMEOUT_MS })))
    const { contracts: [old] } = await ask(`/contracts/search${query({ tenant: found[0].tenant, name: found[0].name })}`)
    if (area.value !== text) return say('The text has changed since this preview. Preview it again.')
    apply.hidden = !isOperator(session)
    state.previewed = text
    const effect = !old ? 'Apply adds the contract ' : old.version === found[0].version ? 'This is the applied version of ' : 'Apply replaces the contract '
    return apply.hidden ? say('Only operators can apply contracts.') : say(effect, element('strong', {}, users(found[0].name)), '. Stored outcomes do not change.')
  })
  onClick(apply, async (text) => {
    const row = await ask('/contracts', { method: 'PUT', body: { text } })
    Object.assign(state, { saved: text, previewed: null })
    show(faultList(row.warnings, area))
    say('Applied ', element('a', { href: contractPath(row.tenant, row.name) }, users(row.name)), ` as version ${row.version}. It applies to runs that start from now on.`)
    done()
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
    Object.assign(state, { saved: given?.text ?? template(tenant), previewed: null, opener: document.activeElement })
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
