// The client for the HTTP API, and helpers that build the dashboard's URLs.

import { prefixed, unprefixed } from './prefix.js'
import { noteFailure, noteResponse } from './stale.js'

const TIMEOUT_MS = 30_000 // the default request timeout in milliseconds

/** A failed request. `status` is 0 if there was no response, and `detail` is the error message. */
export class Refused extends Error {
  constructor(status, title, detail = '') {
    super(title)
    this.status = status
    this.detail = detail
  }
}

/** With this parameter, the API shows a reported success as one at once, if no requirement is unmet or unknown. */
export const PROVISIONAL = { provisional: true }

/**
 * Requests a URL, and returns a successful response with its complete content. Throws `Refused`.
 * @param {string} url
 * @param {RequestInit & { timeoutMs?: number }} [options]
 * @returns {Promise<{ response: Response, content: Blob }>}
 */
export async function request(url, { timeoutMs = TIMEOUT_MS, ...options } = {}) {
  const signal = AbortSignal.timeout(timeoutMs)
  let response
  let content
  try {
    response = await fetch(url, { ...options, signal })
    content = await response.blob()
  } catch {
    if (signal.aborted) throw new Refused(0, 'The request timed out', `The server did not respond within ${timeoutMs / 1000} seconds.`)
    if (response) throw new Refused(0, 'The response is incomplete', 'The connection was closed early. Try again.')
    throw new Refused(0, 'The server cannot be reached', 'Check your network connection and that the API is running.')
  }
  if (response.ok) return { response, content }
  const problem = await content.text().then(JSON.parse).catch(() => null)
  throw new Refused(response.status, problem?.title ?? `The server responded with status ${response.status}`, problem?.detail ?? '')
}

/**
 * Requests a path under /api/v1 and returns the response's data. Throws `Refused`. Unless the request `isOptional`, the
 * page then warns that a part of it is missing.
 * @param {string} path
 * @param {{ method?: string, body?: unknown, timeoutMs?: number, isOptional?: boolean }} [options]
 */
export async function ask(path, { method = 'GET', body, timeoutMs, isOptional = false } = {}) {
  const headers = { accept: 'application/json', ...(body && { 'content-type': 'application/json' }) }
  const options = { method, headers, timeoutMs, body: body && JSON.stringify(body) }
  const { response, content } = await request(prefixed(`/api/v1${path}`), options).catch((error) => {
    const isServersFault = !error.status || error.status === 429 || error.status >= 500
    if (method === 'GET' && isServersFault && !isOptional) noteFailure(error.detail || error.message)
    throw error
  })
  const text = await content.text()
  if (!isOptional) noteResponse(response)
  try {
    return text ? JSON.parse(text) : null
  } catch {
    throw new Refused(response.status, 'The response is not valid', 'A proxy between your browser and the API may have changed it.')
  }
}

/** Requests several paths. A failed request yields a `Refused` in its position and does not affect the others. */
export async function askAll(...paths) {
  const answers = await Promise.allSettled(paths.map((path) => ask(path)))
  const refused = answers.filter((one) => one.status === 'rejected').map((one) => one.reason)
  const whole = refused.find((error) => error.status === 401 || !(error instanceof Refused))
  if (whole || refused.length === paths.length) throw whole ?? refused[0]
  return answers.map((one) => one.value ?? one.reason)
}

/** The permanent URL of a job. A key is already percent-encoded, so its `%` becomes `%25`. A `..` segment would be
 * resolved as a parent directory, so it is first written as `%2E%2E`. */
export const pathOf = (key) => {
  const parts = key.split('/').map((part) => (/^\.\.?$/.test(part) ? part.replaceAll('.', '%2E') : part))
  return `/jobs/${parts.join('/').replaceAll('%', '%25')}`
}

/** The URL of a series. */
export const seriesPath = (tenant, name) => `/series${query({ tenant, name })}`

/** The URL of a contract. */
export const contractPath = (tenant, name) => `/contract${query({ tenant, name })}`

/** Extracts the job key from a job's URL. */
export const keyIn = (path) => {
  const parts = unprefixed(path).slice('/jobs/'.length).replaceAll('%25', '%').split('/')
  return parts.map((part) => (/^(%2E){1,2}$/i.test(part) ? decodeURIComponent(part) : part)).join('/')
}

/** The five parts of a job key, percent-decoded. */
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

/** Builds a query string from the non-empty fields. A list repeats its name for each value. */
export function query(members) {
  const said = Object.entries(members).flatMap(([name, value]) => [value].flat().map((one) => [name, one]))
    .filter(([, value]) => value !== '' && value !== null && value !== undefined)
  return said.length ? `?${new URLSearchParams(said)}` : ''
}
