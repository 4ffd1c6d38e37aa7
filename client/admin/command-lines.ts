/** The executable names used in suggested commands. */
let programs = { client: 'decree-client', server: 'decree-server' }

/** Sets the executable names used in suggested commands. */
export function setExecutableNames(given: typeof programs): void {
  programs = given
}

/** Builds a client command line for these servers. Omits `--server-ip` if the list is empty. */
export function clientLine(servers: readonly string[], words: string): string {
  const list = servers.length === 0 ? '' : `--server-ip ${[...servers].sort().join(',')} `
  return `${programs.client} ${list}${words}`
}

/** Quotes a path for a POSIX shell if necessary. */
export function quoteForShell(path: string): string {
  return /^[\w@%+=:,./-]+$/.test(path) ? path : `'${path.replaceAll("'", `'\\''`)}'`
}

/**
 * Builds a command line that starts a new node. Never suggest it for a node that may have run before: the command omits
 * `--data-dir` and `--store`, which no other node knows, so the node would start without its data. `nodeIps` may be
 * unsorted and contain duplicates.
 */
export function serverLine(address: string, nodeIps: readonly string[], ...options: readonly string[]): string {
  const list = [...new Set(nodeIps)].sort().join(' ')
  return [programs.server, '--my-ip', address, '--node-ips', list, ...options].join(' ')
}
