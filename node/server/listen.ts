import { promises as dns } from 'node:dns'
import { isIP } from 'node:net'
import { setTimeout as after } from 'node:timers/promises'
import { reasonOf } from '../../proto/util/reason.ts'
import type { NodeServer } from '../connections/index.ts'

/**
 * How long to wait for this node's host name to resolve. The wait is needed because a container's DNS record may appear
 * only after the node has started.
 */
const RESOLVE_TIMEOUT_MS = 5_000
const RESOLVE_RETRY_MS = 200

/**
 * Starts listening on `address` (`host:port`) and returns the port. On failure, throws an Error that suggests a fix.
 */
export async function listen(server: NodeServer, address: string): Promise<number> {
  await waitForHostName(address.replace(/:\d+$/, ''))
  try {
    return await server.listen(address)
  } catch (error) {
    throw new Error(describeListenError(address, error))
  }
}

/**
 * Waits for a host name to resolve. Returns normally on timeout, because the caller's attempt to listen will then fail
 * and report the reason.
 */
async function waitForHostName(host: string): Promise<void> {
  if (isIP(host) !== 0 || host.startsWith('[')) return
  for (const endMs = performance.now() + RESOLVE_TIMEOUT_MS; performance.now() < endMs; await after(RESOLVE_RETRY_MS)) {
    const found = await dns.lookup(host, { all: true }).catch(() => [])
    if (found.length > 0) return
  }
}

/** Explains why the server cannot listen on `address`, and suggests a fix where possible. */
function describeListenError(address: string, error: unknown): string {
  const { code } = error as NodeJS.ErrnoException
  if (code === 'EADDRINUSE') {
    return `another process is using ${address}; stop it, or choose another address or port with --my-ip or --listen.`
  }
  const cannot = `cannot listen on ${address}`
  if (code === 'EADDRNOTAVAIL') return `${cannot}: this machine has no such address; --listen needs a local address.`
  if (code === 'EACCES') return `${cannot}: permission denied; choose a port above 1023.`
  if (code === 'ENOTFOUND' || code === 'EAI_AGAIN') return `${cannot}: unknown host.`
  return `${cannot}: ${reasonOf(error)}.`
}
