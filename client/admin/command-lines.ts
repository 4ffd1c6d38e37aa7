/** How the programs of Decree are called where commands are suggested. */
let programs = { client: 'decree-client', server: 'decree-server' }

/** From now on, commands are suggested with these programs. */
export function suggestAs(given: typeof programs): void {
  programs = given
}

/** A command line that asks these servers; if there are none, one that asks no server. */
export function clientLine(servers: readonly string[], words: string): string {
  const list = servers.length === 0 ? '' : `--server-ip ${[...servers].sort().join(',')} `
  return `${programs.client} ${list}${words}`
}

/** Quotes a path for a POSIX shell, if it needs that. */
export function shellWord(path: string): string {
  return /^[\w@%+=:,./-]+$/.test(path) ? path : `'${path.replaceAll("'", `'\\''`)}'`
}

/**
 * A command line that starts a new node. Never suggest it for a node that may have run before: it lacks the node's `--data-dir`
 * or `--store`, which no other node knows, so it would start without its data. `nodeIps`: in any order, possibly with duplicates.
 */
export function serverLine(address: string, nodeIps: readonly string[], ...options: readonly string[]): string {
  const list = [...new Set(nodeIps)].sort().join(' ')
  return [programs.server, '--my-ip', address, '--node-ips', list, ...options].join(' ')
}
