// Asks the HTTP API, as any other program would.

import { prefixed, unprefixed } from './prefix.js'
import { showAge } from './stale.js'

const PATIENCE = 30_000 // milliseconds for an answer that should take a few

/** An answer that is none. status: 0 when nobody answered. detail: what, where, what to do. */
export class Refused extends Error {
  constructor(status, title, detail = '') {
    super(title)
    this.status = status
    this.detail = detail
  }
}

/** What the API says to a path under /api/v1. Throws `Refused`. */
export async function ask(path, { method = 'GET', body, patience = PATIENCE } = {}) {
  const headers = { accept: 'application/json', ...(body && { 'content-type': 'application/json' }) }
  const signal = patience ? AbortSignal.timeout(patience) : undefined
  let answer
  let text
  try {
    answer = await fetch(prefixed(`/api/v1${path}`), { method, headers, signal, body: body && JSON.stringify(body) })
    text = await answer.text()
  } catch (error) {
    if (error.name === 'TimeoutError') throw new Refused(0, 'The request timed out', `The server did not respond within ${patience / 1000} seconds.`)
    throw new Refused(0, 'The server cannot be reached', 'Check your network connection and that the API is running.')
  }
  let said = null
  try {
    said = text ? JSON.parse(text) : null
  } catch {
    if (answer.ok) throw new Refused(answer.status, 'The response is not valid', 'A proxy between your browser and the API may have changed it.')
  }
  if (!answer.ok) throw new Refused(answer.status, said?.title ?? `The server responded with status ${answer.status}`, said?.detail ?? '')
  showAge(answer)
  return said
}

/** The same for a page of several parts: what one of them refuses does not hide the others. Gives a `Refused` there. */
export async function askAll(...paths) {
  const answers = await Promise.allSettled(paths.map((path) => ask(path)))
  const refused = answers.filter((one) => one.status === 'rejected').map((one) => one.reason)
  const whole = refused.find((error) => error.status === 401 || !(error instanceof Refused))
  if (whole || refused.length === paths.length) throw whole ?? refused[0]
  return answers.map((one) => one.value ?? one.reason)
}

/** The address of a job, for ever. A key is percent-encoded already, so its `%` is written `%25`. A part `..` would be a step
 * between folders: it is written `%2E%2E` before. */
export const pathOf = (key) => {
  const parts = key.split('/').map((part) => (/^\.\.?$/.test(part) ? part.replaceAll('.', '%2E') : part))
  return `/jobs/${parts.join('/').replaceAll('%', '%25')}`
}

/** The address of a series. */
export const seriesPath = (tenant, name) => `/series${query({ tenant, name })}`

/** The address of a contract. */
export const contractPath = (tenant, name) => `/contract${query({ tenant, name })}`

/** The key in the address of a job. */
export const keyIn = (path) => {
  const parts = unprefixed(path).slice('/jobs/'.length).replaceAll('%25', '%').split('/')
  return parts.map((part) => (/^(%2E){1,2}$/i.test(part) ? decodeURIComponent(part) : part)).join('/')
}

/** The five parts of a key as people wrote them. */
export function partsOf(key) {
  const [tenant, source, instance, kind, id] = key.split('/').map((part) => {
    try {
      return decodeURIComponent(part)
    } catch {
      return part
    }
  })
  return { tenant, source, instance, kind, id: id ?? key }
}

/** A question of those members that say something. A list repeats its name for each value. */
export function query(members) {
  const said = Object.entries(members).flatMap(([name, value]) => [value].flat().map((one) => [name, one]))
    .filter(([, value]) => value !== '' && value !== null && value !== undefined)
  return said.length ? `?${new URLSearchParams(said)}` : ''
}
