import type { NodeStatus as OwnStatus } from '../../node/api/status.ts'
import type { HeldStatus, StatusResponse } from '../../proto/gen/decree/v1/store.ts'
import { type AbsentNode, absenceOf, type ServerStatus } from './ask.ts'
import { type Health, highestApplied, judge } from './health.ts'
import { changeOf } from './member-list.ts'
import { hasFaults } from './remarks.ts'

/** The state of a cluster. Its JSON is that of `client status --json` and of `GET /v1/status`. */
export interface ClusterStatus extends Omit<Health, 'isHealthy' | 'standstill'> {
  /** Whether programs can run, and no node has found a fault in its data. */
  readonly healthy: boolean
  /** The change of the members in progress; null: there is none. */
  readonly change: OwnStatus['change']
  /** Sorted by address. */
  readonly nodes: readonly (NodeStatus | AbsentNode)[]
}

/** What the status of a cluster takes over from that of a node. */
type Told =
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
export interface NodeStatus extends Pick<OwnStatus, Told> {
  readonly reached: true
  /** Empty: the node has none yet. */
  readonly id: string
  /** Id of the leader, as far as this node knows; empty: none. */
  readonly leader: string
  /** How many slots it lacks. */
  readonly lag: number
  /** The cache of compiled programs since the node's start; null: not known. */
  readonly programs: OwnStatus['programs'] | null
  /** What it stores; null: not known. */
  readonly held: OwnStatus['held'] | null
  /** When its data was last compared with that of others, in ms since 1970; null: not yet. */
  readonly comparedMs: number | null
  /** With `hash`: the SHA-256 of its data, in hexadecimal, and the slot to which it belongs. */
  readonly state: { readonly hash: string; readonly slot: number } | null
  /** Why it gave no hash. */
  readonly unhashed?: string
}

export function statusOf(servers: readonly ServerStatus[]): ClusterStatus {
  const { isHealthy, leader, up, members, states, summary } = judge(servers)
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
    nodes: servers.map((server) => (server.reached ? describe(server, highest) : absenceOf(server))),
  }
}

function describe(server: ServerStatus & { readonly reached: true }, highest: number): NodeStatus {
  const { address, status, unhashed } = server
  const { programs, comparedMs, stateHash } = status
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
    // Null for an older node, which does not report this.
    programs: programs === undefined ? null : { ...programs },
    clockAheadMs: status.clockAheadMs,
    timeAheadMs: status.timeAheadMs ?? 0,
    held: heldOf(status.held),
    faults: faultsOf(status),
    comparedMs: comparedMs === 0 ? null : comparedMs,
    state: stateHash.length === 0 ? null : { hash: stateHash.toString('hex'), slot: status.hashSlot },
    ...(unhashed === undefined ? {} : { unhashed }),
  }
}

/** Null for an older node, which does not report it. */
function heldOf(held: HeldStatus | undefined): NodeStatus['held'] {
  if (held === undefined) return null
  const { delay, ...rest } = held
  const told = { ...rest, warning: held.warning === '' ? null : held.warning }
  if (delay === undefined) return { ...told, delay: null }
  const { address, why, slots = null, sinceMs = null, leftMs = null } = delay
  return { ...told, delay: { address, why, slots, sinceMs, leftMs } }
}

export function faultsOf({ faults }: StatusResponse): NodeStatus['faults'] {
  return faults.map(({ key, session, other }) => ({
    ...(session === '' ? { key } : { session }),
    other: other === '' ? null : other,
  }))
}
