/** The default port of a node. */
export const DEFAULT_PORT = 50_051

/**
 * Parses addresses and returns the `host:port` of each, in order and without duplicates. Each string contains one or
 * more addresses, separated by commas or white space. An address is a host name or an IP address, with an optional
 * `:port`. An IPv6 address with a port is written as `[ipv6]:port`.
 *
 * Throws an Error with a one-sentence message if an address is invalid.
 */
export function parseAddresses(texts: readonly string[]): readonly string[] {
  const addresses = texts.flatMap((text) => text.split(/[\s,]+/)).filter((text) => text !== '')
  return [...new Set(addresses.map(parseAddress))]
}

/**
 * Whether the text is a single `host:port` in the form that `parseAddresses` returns. The length limit allows for the
 * longest valid host name, 253 characters.
 */
export function isAddress(text: string): boolean {
  return text.length <= 260 && ADDRESS.exec(text)?.[2] !== undefined
}

/** Returns the host of `host[:port]`. Strips the brackets from an IPv6 address, as networking APIs require. */
export function hostOf(address: string): string {
  return address.replace(/:\d+$/, '').replace(/^\[|\]$/g, '')
}

/** Whether traffic to or from this host stays on the machine. */
export function isLoopback(host: string): boolean {
  return /^(?:(?:::ffff:)?127(?:\.\d+){3}|::1|localhost)$/i.test(host)
}

export function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(':') + 1))
}

const ADDRESS = /^(\[[0-9a-fA-F:.]+\]|[A-Za-z0-9._-]+)(?::(\d{1,5}))?$/

function parseAddress(text: string): string {
  // An IPv6 address without a port has several colons and no brackets.
  if (/^[0-9a-fA-F:.]*:[0-9a-fA-F:.]*:[0-9a-fA-F:.]*$/.test(text)) return `[${text}]:${DEFAULT_PORT}`
  const match = ADDRESS.exec(text)
  const port = match?.[2] === undefined ? DEFAULT_PORT : Number(match[2])
  if (match?.[1] === undefined || port < 1 || port > 65_535) {
    throw new Error(`${JSON.stringify(text)} is not a node address: use ip or ip:port.`)
  }
  return `${match[1]}:${port}`
}
