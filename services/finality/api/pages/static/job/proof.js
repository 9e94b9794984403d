// The proof of a run's result, and its verification. The engine's own terms appear only here.

import { query } from '../shared/api.js'
import { element, section, users } from '../shared/elements.js'
import { badge } from '../shared/states.js'
import { count, plural } from '../shared/words.js'

const entries = (number) => plural(number, 'entry', 'entries')
const code = (text) => element('code', {}, users(text))
const pairs = (rows) => element('dl', { class: 'pairs' }, rows.filter(Boolean).map(([term, ...said]) => [element('dt', {}, term), element('dd', {}, said)]))
const folded = (title, part) => element('details', {}, element('summary', {}, title), part)
const raw = (title, text) => folded(title, element('pre', { tabindex: '0' }, element('code', {}, text)))

/** Which check this run's own entry got. */
function ownCheck({ ranges }, { proof }) {
  const check = proof.chain ? ranges.find((range) => range.first <= proof.index && proof.index <= range.last)?.check : ''
  if (check === 'recomputed') return ['succeeded', 'Verified', 'This result was recomputed from its input, and is identical.']
  if (check) return ['unproven', 'Checked by hash chain only', 'This result was not recomputed. Its hash chain and votes are intact.']
  return ['unproven', 'Not checked', 'This result is outside the part of the log that was checked.']
}

function verified(state, checked) {
  if (!checked) return 'This result is recorded in a tamper-evident log. Verify recomputes it from the recorded events with an independent implementation.'
  const { ok, partition, recomputed, chain_only: chainOnly, expired, note, difference } = checked
  if (!ok) {
    return [badge('failed', 'Verification failed'), ` Partition ${partition} has a difference. Tell the people who operate Finality.`,
      element('pre', { tabindex: '0' }, element('code', {}, JSON.stringify(difference, null, 1)))]
  }
  const [kind, word, sentence] = ownCheck(checked, state)
  return [badge(kind, word), ` ${sentence}`, element('span', { class: 'place' }, `Partition ${partition}: ${entries(recomputed)} recomputed`,
    chainOnly ? `, ${count(chainOnly)} checked only by hash chain and quorum` : '', expired ? `, ${count(expired)} no longer in the log` : '', '.', note ? [' ', users(note)] : null)]
}

const identity = ({ key, outcome, reason, marks, contract: [, version] }) => [
  ['Job key', code(key)],
  ['Outcome', code([outcome || 'OPEN', reason, ...marks].filter(Boolean).join(', '))],
  version && ['Contract version', code(version)],
]

/** isCut: whether the run has earlier entries than those in `history`. checked: the result of Verify, or null. */
export function proofPart(state, history, isCut, checked) {
  const link = state.proof
  if (!link.chain) {
    return section('proof', 'Proof', element('div', {},
      element('p', {}, 'There is no proof. This run’s entries have expired from the certified log, so this page shows its saved state.'), pairs(identity(state))))
  }
  return section('proof', 'Proof', element('div', {},
    element('div', { class: 'verify' },
      element('button', { type: 'button', class: 'quiet', 'data-do': 'verify' }, 'Verify'),
      element('div', { role: 'status' }, verified(state, checked))),
    folded('Key, outcome and hashes', pairs([
      ...identity(state),
      ['Log entry', `${count(link.index)} in partition ${link.partition}, from input record ${count(link.position)}`],
      ['Certified by', link.voters.map((voter, at) => [at ? ', ' : '', users(voter)]), ' at site ', users(link.site), ` (epoch ${link.epoch}, term ${link.term})`],
      ['Entry hash', code(link.entry_hash)],
      ['Previous chain hash', code(link.previous_chain)],
      ['Chain hash', code(link.chain)],
    ])),
    link.entry ? raw('The entry as it was hashed', link.entry) : element('p', { class: 'note' }, 'The entry is not shown, because this run was ',
      element('a', { href: `/audit${query({ kind: 'redaction', name: state.key })}` }, 'redacted'), '.'),
    history.length ? raw(`${isCut ? 'The latest' : 'All'} log entries of this run (${count(history.length)})`, JSON.stringify(history, null, 1)) : null))
}
