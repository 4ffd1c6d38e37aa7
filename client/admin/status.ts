import type { NodeReport as OwnStatus } from '../../node/api/status.ts'
import type { HeldStatus, StatusResponse } from '../../proto/gen/decree/v1/store.ts'
import { type AbsentNode, type ServerStatus, toAbsentNode } from './fetch-status.ts'
import { assessHealth, type Health, highestApplied } from './health.ts'
import { changeOf } from './member-list.ts'
import { hasFaults } from './remarks.ts'

/** The state of a cluster. Its JSON form matches the output of `client status --json` and `GET /v1/status`. */
export interface ClusterStatus extends Omit<Health, 'isHealthy' | 'standstill'> {
  /** True if the cluster can run programs and no node has found a data fault. */
  readonly healthy: boolean
  /** The membership change in progress, or null. */
  readonly change: OwnStatus['change']
  /** Sorted by address. */
  readonly nodes: readonly (NodeStatus | AbsentNode)[]
}

/** The fields copied from a node's status into the cluster status. */
type CopiedField =
  | 'version'
  | 'address'
  | 'role'
  | 'ballot'
  | 'applied'
  | 'complete'
  | 'revision'
  | 'clockAheadMs'
  | 'timeAheadMs'
  | 'faults'
  | 'cluster'

/** A node that has responded. */
export interface NodeStatus extends Pick<OwnStatus, CopiedField> {
  readonly reached: true
  /** Empty if the node has no id yet. */
  readonly id: string
  /** The id of the leader according to this node, or empty if it knows of no leader. */
  readonly leader: string
  /** The node's replication lag, in slots. */
  readonly lag: number
  /** Statistics of the compiled-program cache since the node started, or null if unknown. */
  readonly programs: OwnStatus['programs'] | null
  /** The version of the node's time zone rules, such as `2026e`. Absent if the node does not report it. */
  readonly zoneRules?: string
  /** Storage statistics, or null if unknown. */
  readonly held: OwnStatus['held'] | null
  /** When the node last checked its data against other nodes, in ms since 1970. Null before the first check. */
  readonly comparedMs: number | null
  /** How long the node expects a check of all its data to take, in ms. Null if unknown. */
  readonly comparisonMs: number | null
  /**
   * The hexadecimal SHA-256 hash of the node's data, and the slot at which the hash was computed. Null unless the
   * status was requested with the `hash` option and the node returned a hash.
   */
  readonly state: { readonly hash: string; readonly slot: number } | null
  /** Why the node did not return the requested hash. */
  readonly unhashed?: string
}

export function statusOf(servers: readonly ServerStatus[]): ClusterStatus {
  const { isHealthy, leader, up, members, states, summary } = assessHealth(servers)
  const highest = highestApplied(servers)
  const { add = null, remove = null, timeMs } = changeOf(servers) ?? {}
  return {
    healthy: isHealthy && !hasFaults(servers),
    summary,
    leader,
    up,
    members,
    states,
    change: timeMs === undefined ? null : { add, remove, timeMs },
    nodes: servers.map((server) => (server.reached ? toNodeStatus(server, highest) : toAbsentNode(server))),
  }
}

function toNodeStatus(server: ServerStatus & { readonly reached: true }, highest: number): NodeStatus {
  const { address, status, unhashed } = server
  const { programs, comparedMs, comparisonMs, stateHash } = status
  return {
    address,
    reached: true,
    version: status.version,
    cluster: status.cluster,
    id: status.id,
    role: status.role as NodeStatus['role'],
    leader: status.leader,
    ballot: status.ballot,
    applied: status.applied,
    complete: status.complete,
    lag: highest - status.complete,
    revision: status.revision,
    programs: programs === undefined ? null : { ...programs },
    clockAheadMs: status.clockAheadMs,
    timeAheadMs: status.timeAheadMs ?? 0,
    ...(status.zoneRules && { zoneRules: status.zoneRules }),
    held: heldOf(status.held),
    faults: faultsOf(status),
    comparedMs: comparedMs === 0 ? null : comparedMs,
    comparisonMs: comparisonMs === 0 ? null : comparisonMs,
    state: stateHash.length === 0 ? null : { hash: stateHash.toString('hex'), slot: status.hashSlot },
    ...(unhashed === undefined ? {} : { unhashed }),
  }
}

/** Converts the storage statistics. Returns null if the node reports none. */
function heldOf(held: HeldStatus | undefined): NodeStatus['held'] {
  if (held === undefined) return null
  const { delay, ...rest } = held
  const stats = { ...rest, warning: held.warning === '' ? null : held.warning }
  if (delay === undefined) return { ...stats, delay: null }
  const { address, why, slots = null, sinceMs = null, leftMs = null } = delay
  return { ...stats, delay: { address, why, slots, sinceMs, leftMs } }
}

export function faultsOf({ faults }: StatusResponse): NodeStatus['faults'] {
  return faults.map(({ key, session, other }) => ({
    ...(session === '' ? { key } : { session }),
    other: other === '' ? null : other,
  }))
}
