// Fetches the target of each link that has the attribute `download`, and saves it only once it is complete. The browser
// alone would show neither the progress nor the server's error on the page.

import { perform } from './action.js'
import { request } from './api.js'
import { element } from './elements.js'
import { delayText } from './stale.js'

const TIMEOUT_MS = 15 * 60_000
const RELEASE_AFTER_MS = 60_000

/**
 * @param {HTMLAnchorElement} link
 * @returns {Promise<string>}
 */
async function save(link) {
  const { response, content } = await request(link.href, { timeoutMs: TIMEOUT_MS })
  const name = /filename="([^"]+)"/.exec(response.headers.get('content-disposition') ?? '')?.[1] ?? (link.download || 'download')
  const url = URL.createObjectURL(new Blob([content], { type: 'application/octet-stream' }))
  Object.assign(element('a'), { href: url, download: name }).click()
  setTimeout(() => URL.revokeObjectURL(url), RELEASE_AFTER_MS)
  return `Downloaded ${name}. ${delayText()}`.trim()
}

/** Handles the download links of the whole page, including those that are added later. */
export function handleDownloads() {
  document.addEventListener('click', (event) => {
    const link = event.target instanceof Element ? event.target.closest('a[download]') : null
    if (!(link instanceof HTMLAnchorElement)) return
    event.preventDefault()
    perform(link, () => save(link), { progress: 'Preparing the download…' })
  })
}
