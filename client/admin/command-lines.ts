/** The executable names used in suggested commands. */
let executables = { client: 'decree-client', server: 'decree-server' }

/** Sets the executable names used in suggested commands. */
export function setExecutableNames(given: typeof executables): void {
  executables = given
}

/** Builds a client command line for these servers. Omits `--server-ip` if the list is empty. */
export function clientLine(servers: readonly string[], words: string): string {
  const list = servers.length === 0 ? '' : `--server-ip ${[...servers].sort().join(',')} `
  return `${executables.client} ${list}${words}`
}

/** Quotes a path for a POSIX shell if the path contains special characters. */
export function quoteForShell(path: string): string {
  return /^[\w@%+=:,./-]+$/.test(path) ? path : `'${path.replaceAll("'", `'\\''`)}'`
}

/**
 * Builds a command line that starts a new node. `nodeIps` may be unsorted and contain duplicates.
 *
 * Never suggest this command for restarting an existing node. The client does not know the node's `--data-dir` and
 * `--store` options, so the command would start the node without its data.
 */
export function serverLine(address: string, nodeIps: readonly string[], ...options: readonly string[]): string {
  const list = [...new Set(nodeIps)].sort().join(' ')
  return [executables.server, '--my-ip', address, '--node-ips', list, ...options].join(' ')
}
