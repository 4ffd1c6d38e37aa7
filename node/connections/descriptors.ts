import { LIMITS } from '../shared/limits.ts'

/**
 * Returns the maximum number of client connections for a node in a cluster of size `nodes`. `descriptors` is the
 * process's open file limit.
 */
export function clientsMax(nodes: number, descriptors: number): number {
  const own = reservedDescriptors(nodes)
  // Clients get at least a quarter of the descriptors, even if that cuts into the node's reserve. The node rarely needs
  // its whole reserve.
  return Math.max(Math.floor(descriptors / 4), descriptors - own)
}

/** The number of file descriptors that a node reserves for itself and its peers. */
export function reservedDescriptors(nodes: number): number {
  return LIMITS.ownDescriptors + LIMITS.rejectedConnectionsMax + LIMITS.peerDescriptors * (nodes - 1)
}

interface Report {
  /** Missing on Windows. */
  readonly userLimits?: { readonly open_files: { readonly soft: number | 'unlimited' } }
}

/**
 * Returns the process's open file limit. This is the soft limit, which Node.js raises to the hard limit at startup.
 *
 * Call this function before opening any connections. It reads the limit from a diagnostic report, and generating that
 * report triggers a host name lookup for every open connection.
 */
export function descriptorsMax(): number {
  const { userLimits } = process.report.getReport() as Report
  const soft = userLimits?.open_files.soft
  return typeof soft === 'number' ? soft : Number.POSITIVE_INFINITY
}
