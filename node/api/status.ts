import type { CacheStats } from '../../lang/index.ts'
import type { ProcessStatus, StatusResponse } from '../../proto/gen/decree/v1/store.ts'
import type { Holder } from '../access/index.ts'
import { asBuffer } from '../codec/records.ts'
import type { Member, NodeId } from '../core/index.ts'

/** The data that a node holds, and the resources that it uses. */
export interface HeldStatus {
  /** Number of keys with a value. */
  readonly entries: number
  /** Number of tombstones. They are kept as long as a member may need them. */
  readonly tombstones: number
  readonly sessions: number
  /** Number of tombstones left by expired sessions. */
  readonly expiredSessions: number
  /** Size of the data. This figure is at most one second old. */
  readonly usedBytes: number
  /** Size of the data files, including the log, and the replaced rows that no merge has removed yet. */
  readonly fileBytes: number
  /** An estimate of the space that compaction would release. */
  readonly reclaimableBytes: number
  /** How long the oldest expired key has been waiting for its deletion, in ms. */
  readonly expiryLagMs: number
  /** The process's memory usage, excluding memory-mapped files. */
  readonly memoryBytes: number
  /** Number of watches that clients have open on this node. */
  readonly watches: number
  /** Whether the node is out of space. If so, writes that increase the data size are rejected. */
  readonly isFull: boolean
  /** A one-sentence warning if the node is full or nearly full; null otherwise. */
  readonly warning: string | null
  /** The member that blocks tombstone removal, if any. Always null if this node is not the leader. */
  readonly delay: DelayStatus | null
}

/** A member that may still need old tombstones, and so prevents the other members from removing them. */
export interface DelayStatus {
  /** `host:port` */
  readonly address: string
  /**
   * The reason for the delay: the member is `away` (unreachable), `behind` (lagging), or `outdated` (running an old
   * version that requires all tombstones to be kept).
   */
  readonly why: string
  /** How many slots the member lags behind; null if not yet known. */
  readonly slots: number | null
  /** The time at which the member became unreachable, in ms since 1970; null if it is reachable. */
  readonly sinceMs: number | null
  /** How much longer the cluster is willing to keep tombstones for this member, in ms; null if there is no limit. */
  readonly leftMs: number | null
}

export interface ChangeStatus {
  /** The member to add; null if there is none or it has already been added. */
  readonly add: Member | null
  /** The member to remove; null if there is none or it has already been removed. */
  readonly remove: Member | null
  /** When the change was requested, in ms since 1970. */
  readonly timeMs: number
}

/**
 * A faulty entry or session record. Either two nodes have different copies of it, or this node cannot read its copy.
 */
export interface DataFault {
  /** The entry's key; absent if the fault is in a session. */
  readonly key?: string
  /** The name of the faulty session; absent if the fault is in a key-value entry. */
  readonly session?: string
  /**
   * The `host:port` of the node that disagrees with this node about the entry or session. Null if the fault is an
   * unreadable local record.
   */
  readonly other: string | null
}

/** The status of another member, as seen by this node. */
export interface PeerStatus {
  /** `host:port` */
  readonly address: string
  /** Time since the peer last responded, in ms; null if it has not responded since this node started. */
  readonly silentMs: number | null
  /** The round-trip time to the peer; null if the peer has not responded since this node started. */
  readonly roundTripMs: number | null
  /** The median duration of the peer's latest syncs, as it last reported. Absent if it is unknown. */
  readonly syncMs?: number
}

/** A node's response to a status request. */
export interface NodeStatus extends NodeReport {
  /** The status of the node's process. Null if unavailable, for example when several nodes share a process. */
  readonly process: ProcessStatus | null
}

/** The part of the status that the library's public types refer to. It must not mention a generated type. */
export interface NodeReport {
  /** The node's software version. */
  readonly version: string
  /** Null if the node has no id yet. */
  readonly id: NodeId | null
  /** `host:port` */
  readonly address: string
  readonly role: 'forming' | 'follower' | 'candidate' | 'leader'
  /** Null if no leader is known. */
  readonly leader: NodeId | null
  /** The counter component of the highest ballot that this node has promised. */
  readonly ballot: number
  /**
   * The highest slot whose decree has been merged into this node's data. A node can merge decrees out of order, so
   * there may be gaps below this slot.
   */
  readonly applied: number
  /** Every decree up to this slot has been durably merged into this node's data. */
  readonly complete: number
  /** The revision of the latest write transaction in this node's data. */
  readonly revision: number
  /** Statistics for the cache of compiled programs. */
  readonly programs: CacheStats
  /**
   * How far this machine's clock is ahead of most members' clocks; negative if it is behind. A difference of up to one
   * second is reported as 0.
   */
  readonly clockAheadMs: number
  /** How far decree timestamps are ahead of most members' clocks. A difference of up to one second is reported as 0. */
  readonly timeAheadMs: number
  readonly held: HeldStatus
  /** Up to 100 faults, found by comparing this node's data with the other members' data. */
  readonly faults: readonly DataFault[]
  /** When the last full data comparison finished, in ms since 1970; 0 if there has been none since the node started. */
  readonly comparedMs: number
  /** The expected duration of a full data comparison, in ms. Damage to a row that is never read is found within this time. */
  readonly comparisonMs: number
  /**
   * The cluster's members; empty while the cluster is being formed. A node that is not a member reports the members of
   * the cluster that it has contacted.
   */
  readonly members: readonly Member[]
  /** Increases with each membership change; 0 while the cluster is being formed. */
  readonly membersVersion: number
  /** Whether a decree has been chosen under the current membership. If so, removed members can be shut down. */
  readonly areMembersSettled: boolean
  /** The membership change in progress, or null if there is none. */
  readonly change: ChangeStatus | null
  /** The other members. */
  readonly peers: readonly PeerStatus[]
  /** The median duration of the node's latest syncs. Absent if it is unknown. */
  readonly syncMs?: number
  /** When the audit log last lost lines, in ms since 1970. */
  readonly auditLostMs?: number | undefined
  /** The version of the node's time zone rules, such as `2026e`. */
  readonly zoneRules?: string
  /** Whether programs may depend on those rules. */
  readonly usesCalendars?: boolean
  /** The cluster id; empty while the cluster is being formed. */
  readonly cluster: string
  /** The SHA-256 hash of all entries and sessions as of `slot`. Null unless the hash was requested. */
  readonly state: { readonly hash: Uint8Array; readonly slot: number } | null
}

/** Converts a node's status to its wire format. The caller adds the `load` field. */
export function encodeStatus({ areMembersSettled, state, ...status }: NodeStatus): Omit<StatusResponse, 'load'> {
  const { held, change, process } = status
  return {
    ...status,
    id: status.id ?? '',
    leader: status.leader ?? '',
    members: [...status.members],
    stateHash: asBuffer(state?.hash ?? new Uint8Array()),
    hashSlot: state?.slot ?? 0,
    membersSettled: areMembersSettled,
    change: change === null ? undefined : withoutNulls(change),
    faults: status.faults.map(({ key = '', session = '', other }) => ({ key, session, other: other ?? '' })),
    peers: status.peers.map(({ silentMs, ...peer }) => {
      return withoutNulls({ ...peer, silentMs: silentMs === null ? null : Math.round(silentMs) })
    }),
    process: process ?? undefined,
    held: { ...held, warning: held.warning ?? '', delay: held.delay === null ? undefined : withoutNulls(held.delay) },
  }
}

/** Replaces null fields with undefined, so that they are omitted on the wire. */
function withoutNulls<T extends object>(fields: T) {
  type Present = { [Name in keyof T]: Exclude<T[Name], null> | (null extends T[Name] ? undefined : never) }
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, value ?? undefined])) as Present
}

/**
 * Filters the status for a non-admin caller. Fault reports reveal keys and session names, so a report is included only
 * if it concerns a key that the caller may read. A null `holder` (a revoked token) hides all reports.
 */
export function visibleTo(holder: Holder | null, status: NodeStatus): NodeStatus {
  const faults = status.faults.filter(({ key }) => key !== undefined && holder?.guard?.mayRead(key) === true)
  return { ...status, faults }
}
