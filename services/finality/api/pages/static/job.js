// One job: how it stands to its contract, what happened to it, and the proof.

import { ask, keyIn, pathOf, Refused } from './api.js'
import { element, facts, section, table, users } from './elements.js'
import { timeline } from './entries.js'
import { jobName } from './job_rows.js'
import { run } from './run.js'
import { between, count, found, mark, outcome, OUTCOMES, plural, time, verdict } from './words.js'

const key = keyIn(location.pathname)
const path = pathOf(key)
let checked = null // what the second computation said, or that it runs

const { name, rest } = jobName({ key })
document.title = `${name} · Finality`
document.getElementById('title').replaceChildren(users(name), element('span', { class: 'place' }, rest.map((part, at) => [at ? ' · ' : '', users(part)])))

function standing(state) {
  const known = state.outcome || 'OPEN'
  const items = Object.entries(state.delta).map(([item, code]) => element('li', {}, element('code', {}, users(item)),
    ' is owed ', element('strong', {}, users(state.expected[item] ?? 'nothing')),
    state.actual[item] === undefined ? `, ${verdict(code)}` : [', is ', element('strong', {}, users(found(state.actual[item])))]))
  const kind = { SATISFIED: 'met', VIOLATED: 'missed', EXPIRED: 'missed' }[known] ?? (state.due || state.outcome ? 'broken' : 'open')
  const said = state.outcome ? OUTCOMES[state.outcome] : state.due ? 'has not ended, and owes what is due' : 'has not ended'
  return element('div', { class: `verdict ${kind}` },
    element('p', {}, element('strong', { class: 'sign' }, known), `: it ${said}.`),
    items.length && (state.outcome || state.due) ? element('ul', {}, items) : null)
}

const about = (state) => facts([
  ['Contract', state.contract[0] ? [element('a', { href: `/contracts#${encodeURIComponent(state.contract[0])}` }, users(state.contract[0])), ' ', element('code', {}, state.contract[1])] : 'none'],
  ['Phase', state.phase || 'unknown', state.reason ? [', ', users(state.reason)] : ''],
  ['Created', time(state.created)],
  ['Started', time(state.started)],
  ['Ended', time(state.ended, state.outcome ? 'unknown' : 'not yet')],
  state.started && state.ended ? ['Ran for', between(state.started, state.ended)] : null,
  state.attempts === null ? null : ['Attempts', count(state.attempts)],
  state.probe ? ['Liveness probe', element('strong', { class: 'missed' }, 'fails'), ': ', users(state.probe)] : null,
  ['May change', state.final ? 'only by an amendment' : 'yes, it is open'],
])

function judged(state, item) {
  if (!state.delta[item]) return element('strong', { class: 'met' }, 'met')
  return state.due || state.outcome ? element('strong', { class: 'missed' }, verdict(state.delta[item])) : 'not yet'
}

function terms(state) {
  const items = Object.keys(state.expected)
  const rows = items.map((item) => [item, [element('code', {}, users(item)), users(state.expected[item]),
    state.actual[item] === undefined ? 'not known yet' : users(found(state.actual[item])), judged(state, item)]])
  return section('contract', 'What it owes',
    rows.length ? table('Each term of its contract', ['Term', 'Owed', 'Is', 'Verdict'], rows) : element('p', {}, 'Nothing: no contract says anything of it.'),
    state.marks.length ? element('ul', {}, state.marks.map((one) => element('li', {}, mark(one)))) : null)
}

const ORDERED = { begun: 'runs', done: 'done', failed: 'failed', expired: 'came too late', 'in doubt': 'in doubt: nobody knows whether it was done' }

const orderPart = (orders) => (orders.length
  ? section('orders', 'What was done about it', element('ol', { class: 'timeline' }, orders.map((order) => element('li', { 'data-key': `order ${order.id}` },
    element('div', { class: 'when' }, time(order.begun), element('span', { class: 'note' }, `order ${order.attempt}`)),
    element('div', {}, element('code', {}, users(order.action)), ' ', element('strong', {}, ORDERED[order.state]), order.tries > 1 ? ` after ${count(order.tries)} tries` : '',
      element('dl', { class: 'proof' }, [['Sent', order.request], ['Answer', order.answer]].filter(([, said]) => said)
        .map(([term, said]) => [element('dt', {}, term), element('dd', {}, element('code', {}, users(said)))])))))))
  : null)

// Says which check this job's entry got, because older entries can no longer be recomputed.
function passed({ partition, recomputed, chain_only: chainOnly, ranges, note }, index) {
  const entries = (number) => plural(number, 'entry', 'entries')
  const [word, own] = {
    recomputed: ['Equal.', 'This job’s entry was recomputed from its input.'],
    chain: ['Chain intact.', 'This job’s entry was checked only by hash chain and quorum, because the earlier input has expired.'],
    none: ['Not checked.', 'This job’s entry is not in the retained log that was checked.'],
  }[ranges.find(({ first, last }) => first <= index && index <= last)?.check ?? 'none']
  const older = chainOnly ? `, and checked ${entries(chainOnly)} by hash chain and quorum` : ''
  return [element('strong', word === 'Not checked.' ? {} : { class: 'met' }, word),
    ` ${own} A second program recomputed ${entries(recomputed)} of partition ${partition}${older}.`, note ? ` Note: ${note}.` : '']
}

function verified(index) {
  if (!checked) return 'Another program, which shares no code with the first, checks this job’s partition and recomputes it as far as its input is retained.'
  if (checked.runs) return 'Verifying the partition …'
  if (checked.refused) return [element('strong', {}, checked.refused.message), `. ${checked.refused.detail}`]
  const { ok, partition, difference } = checked
  return ok
    ? passed(checked, index)
    : [element('strong', { class: 'missed' }, 'Not equal.'), ` This is the first difference in partition ${partition}. Report it to the operator of this site.`,
      element('pre', { tabindex: '0' }, element('code', {}, JSON.stringify(difference, null, 1)))]
}

function proof({ proof: link }) {
  if (!link.chain) return section('proof', 'Proof', element('p', {}, 'There is no proof: the entries of this job have expired from the certified log, so this is its saved state.'))
  const rows = [
    ['Entry', `${count(link.index)} of partition ${link.partition}, from input record ${count(link.position)}`],
    ['Computed alike by', link.voters.map((voter, at) => [at ? ', ' : '', users(voter)]), ' at ', users(link.site), ` (epoch ${link.epoch}, term ${link.term})`],
    ['Hash of the entry', element('code', {}, link.entry_hash)],
    ['Chain before it', element('code', {}, link.previous_chain)],
    ['Chain with it', element('code', {}, link.chain)],
  ]
  return section('proof', 'Proof',
    element('p', { class: 'verify' },
      element('button', { type: 'button', 'data-do': 'verify', 'aria-disabled': checked?.runs ? 'true' : null }, 'Verify'),
      element('span', { role: 'status' }, verified(link.index))),
    element('dl', { class: 'proof' }, rows.map(([term, ...said]) => [element('dt', {}, term), element('dd', {}, said)])),
    element('details', {}, element('summary', {}, 'The entry as it was hashed'), element('pre', { tabindex: '0' }, element('code', {}, link.entry))))
}

async function verify() {
  if (checked?.runs) return
  checked = { runs: true }
  redraw()
  try {
    checked = await ask(`${path}/verify`, { method: 'POST', patience: 0 })
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    checked = { refused: error }
  }
  redraw()
}

const redraw = run({
  load: async () => {
    const [state, history, orders] = await Promise.all(['contract-state', 'history', 'orders'].map((part) => ask(`${path}/${part}`)))
    return { state, history, orders }
  },
  draw: ({ state, history, orders }) => [standing(state), about(state), terms(state), orderPart(orders), timeline(history), proof(state)],
  concerns: (job) => job.key === key,
  actions: { verify },
})
