import type { ProgramFailure } from '../../../proto/gen/decree/v1/store.ts'
import type { CallerTotals } from '../../admin/callers.ts'
import type { Examination } from '../../admin/doctor/examine.ts'
import type { AbsentNode } from '../../admin/fetch-status.ts'
import type { ClusterStatus, NodeStatus } from '../../admin/status.ts'
import type { ProgramRate } from '../../admin/top/interval.ts'

/** The sample that `GET /v1/top` sends each second. Unknown values are null. */
export interface Top extends Rates, Pick<ClusterStatus, 'healthy' | 'summary' | 'leader' | 'up' | 'members'> {
  /** The node that has sent the sample. */
  readonly servedBy: string
  readonly nodes: readonly TopNode[]
  readonly programs: readonly ProgramRate[] | null
  readonly failures: readonly ProgramFailure[]
  readonly callers: readonly CallerTotals[] | null
  readonly findings: Examination['findings']
}

/** Program throughput (per second) and latency (in ms). */
export interface Rates {
  readonly committed: number | null
  readonly aborted: number | null
  readonly failed: number | null
  readonly p50Ms: number | null
  readonly p99Ms: number | null
}

export type TopNode = ReachedNode | AbsentNode

interface ReachedNode extends Pick<NodeStatus, 'address' | 'reached' | 'role' | 'lag'> {
  readonly diskMs: number | null
  readonly usedBytes: number | null
  readonly memoryBytes: number | null
  readonly clients: number | null
}

/**
 * If the cluster is known to have lost its quorum, returns a description of the outage and how to fix it. Otherwise
 * returns null.
 */
export function outageIn({ up, members, nodes }: Pick<Top, 'up' | 'members' | 'nodes'>) {
  if (members === 0 || 2 * up > members) return null
  const down = members - up
  const missing = Math.floor(members / 2) + 1 - up
  const lost = nodes.flatMap(({ address, reached }) => (reached ? [] : [address]))
  return {
    what: `No majority: ${down} of ${members} nodes ${down === 1 ? 'is' : 'are'} down`,
    remedy: `Nothing can be read or written. Start ${missing === 1 ? 'one' : missing} of these nodes, or repair their network: ${lost.join(', ')}`,
  }
}

/** Describes the loss of the console's own node, given its last sample. */
export function silenceOf({ servedBy, nodes }: Pick<Top, 'servedBy' | 'nodes'>) {
  // The ports of the other consoles are not known.
  const others = nodes.flatMap(({ address, reached }) =>
    reached && address !== servedBy ? [address.replace(/:\d+$/, '')] : [],
  )
  const elsewhere = others.length > 0 ? `, or open the console of another node: ${others.join(', ')}` : ''
  return {
    what: `The console’s node, ${servedBy}, is not responding`,
    remedy: `This page may be out of date. Check that node and your connection${elsewhere}`,
  }
}
