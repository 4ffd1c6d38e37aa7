import { LIMITS } from '../shared/limits.ts'

/**
 * The number of client connections that a node in a cluster of `nodes` nodes can have. `descriptors`: number of files
 * that the process may open.
 */
export function clientsMax(nodes: number, descriptors: number): number {
  const own = ownDescriptors(nodes)
  // With a very low limit, clients still get a quarter of the descriptors. The reserve is rarely needed all at once.
  return Math.max(Math.floor(descriptors / 4), descriptors - own)
}

/** The number of file descriptors that a node reserves for itself and its peers. */
export function ownDescriptors(nodes: number): number {
  return LIMITS.ownDescriptors + LIMITS.refusedConnectionsMax + LIMITS.peerDescriptors * (nodes - 1)
}

interface Report {
  /** Missing on Windows. */
  readonly userLimits?: { readonly open_files: { readonly soft: number | 'unlimited' } }
}

/**
 * The number of files that the process may open: the soft limit, which Node.js raises to the hard limit when it starts.
 * Call this before there are connections: it makes a diagnostic report, which looks up the host names of open ones.
 */
export function descriptorsMax(): number {
  const { userLimits } = process.report.getReport() as Report
  const soft = userLimits?.open_files.soft
  return typeof soft === 'number' ? soft : Number.POSITIVE_INFINITY
}
