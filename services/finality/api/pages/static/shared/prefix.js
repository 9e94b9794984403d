// The path prefix below which a proxy publishes the dashboard. Modules write every address of their own without it.

export const PREFIX = new URL(import.meta.url).pathname.replace(/\/assets\/[^/]+\/shared\/prefix\.js$/, '')

/** An address as the browser needs it. Only a path on this server gets the prefix. */
export const prefixed = (address) => (/^\/(?![/\\])/.test(address) ? PREFIX + address : address)

/** The path of the browser's address without the prefix. */
export const unprefixed = (path) => (path.startsWith(`${PREFIX}/`) ? path.slice(PREFIX.length) : path)
