// The sign-in form. It appears at the requested URL, so that the user sees that page after signing in.

import { perform } from './action.js'
import { ask, Refused } from './api.js'
import { element } from './elements.js'
import { prefixed } from './prefix.js'

const LINK = '#token=' // `finality serve` prints such a link where the system cannot tell who is calling.
const out = document.getElementById('sign-out')

/** Replaces the content with a form that prompts for a token. */
export function signIn(content) {
  const said = element('p', { class: 'said', role: 'alert' })
  const input = element('input', { id: 'token', type: 'password', autocomplete: 'current-password', required: true, spellcheck: 'false' })
  const button = element('button', { type: 'submit' }, 'Sign in')
  const form = element('form', { class: 'sign-in card', 'aria-labelledby': 'sign-in-title' },
    element('h2', { id: 'sign-in-title' }, 'Sign in'),
    element('p', {}, 'This dashboard requires authentication.'),
    element('input', { type: 'text', autocomplete: 'username', value: 'token', hidden: true }), // for password managers
    element('label', { for: 'token' }, 'Token'), input, said, button,
    element('p', { class: 'note' }, 'An administrator can create a token with ', element('code', {}, 'finality api token add'),
      '. If ', element('code', {}, 'finality serve'), ' has printed a link that signs you in, open that.'))
  const send = async () => {
    await ask('/session', { method: 'POST', body: { token: input.value.trim() } })
    location.reload()
  }
  form.addEventListener('submit', async (event) => {
    event.preventDefault()
    if (await perform(button, send, { place: said, progress: 'Signing in…' })) return
    input.focus()
    input.select()
  })
  for (const open of document.querySelectorAll('dialog[open]')) open.close()
  content.replaceChildren(form)
  input.focus()
  offerIssuer(form)
  if (location.hash.startsWith(LINK)) {
    input.value = location.hash.slice(LINK.length)
    history.replaceState(null, '', location.pathname + location.search)
    form.requestSubmit()
  }
}

/** Adds the single sign-on link if an issuer is configured. Signing in returns to this page. */
async function offerIssuer(form) {
  const { issuer } = await ask('/sign-in/ways').catch((error) => {
    if (error instanceof Refused) return {} // Token sign-in still works.
    throw error
  })
  if (!issuer) return
  const to = encodeURIComponent(location.pathname + location.search)
  form.querySelector('h2').after(element('p', {}, element('a', { class: 'button', href: `/api/v1/sign-in/begin?to=${to}` }, `Sign in with ${issuer}`)))
}

/** Shows the sign-out button to users who have a session. */
export function offerSignOut() {
  out.hidden = !document.cookie.includes('finality_signed_in=')
}

out.addEventListener('click', () => perform(out, async () => {
  await ask('/session', { method: 'DELETE' })
  location.assign(prefixed('/'))
}, { progress: 'Signing out…' }))
