// The path prefix below which a proxy publishes the dashboard. Other modules write their URLs without it.

export const PREFIX = new URL(import.meta.url).pathname.replace(/\/assets\/[^/]+\/shared\/prefix\.js$/, '')

/** Adds the prefix to a path on this server. Other URLs are unchanged. */
export const prefixed = (address) => (/^\/(?![/\\])/.test(address) ? PREFIX + address : address)

/** Removes the prefix from a URL path. */
export const unprefixed = (path) => (path.startsWith(`${PREFIX}/`) ? path.slice(PREFIX.length) : path)
