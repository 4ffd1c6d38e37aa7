import type { Message } from './messages.ts'
import type { Accepted, Ballot, Config, Decree, Marks, NodeId, SyncMark } from './types.ts'

/** An input to the consensus state machine (`Core`). */
export type Event =
  | { readonly type: 'message'; readonly message: Message }
  /**
   * One unit of time has passed. Tombstones from slots above `collectMax` must be kept, because clients still need
   * them. By default there is no such limit.
   */
  | { readonly type: 'tick'; readonly collectMax?: number }
  /**
   * Proposes a batch for the next slot. Allowed only while `Core.canPropose` is true. If `votesToAll` is set, followers
   * send their votes to all members. This takes more messages, but followers learn sooner that the slot is chosen.
   */
  | { readonly type: 'propose'; readonly body: Uint8Array; readonly count: number; readonly votesToAll?: boolean }
  /**
   * Requests a heartbeat round to confirm the leadership for pending reads. Has no effect if such a round is already
   * scheduled.
   */
  | { readonly type: 'confirm' }
  /** All writes up to this token are durable. Tokens are confirmed in order. */
  | { readonly type: 'persisted'; readonly token: number }
  /** The stream to this member is broken and cannot be opened again. */
  | { readonly type: 'unreachable'; readonly node: NodeId }
  /**
   * Requests a leadership transfer, because this node is about to stop or because `to` should lead instead. The
   * transfer works like a periodic leader rotation. If `to` is set, only that member may take over, and only if it is
   * responsive and caught up.
   */
  | { readonly type: 'handoff'; readonly to?: NodeId }
  /**
   * Starts or cancels a membership change, or updates a member's address. The next decree will introduce `config`. The
   * event is ignored unless this node is the leader and `config` has the next version number; see `membership.ts`.
   */
  | { readonly type: 'reconfigure'; readonly config: Config }

/** A change to the durable state. */
export type Write =
  | { readonly type: 'promised'; readonly ballot: Ballot }
  /**
   * Replaces the accepted decree. The previous decree is kept only if this write batch or an earlier one merged it. The
   * node also adopts the new decree's configuration, unless the node's own configuration is newer.
   */
  | ({ readonly type: 'accepted' } & Accepted)
  /**
   * Applies the decree that was chosen for `slot`. The store adds it to the recent decrees and merges its patch into
   * the entries. For each key, the entry with the highest slot wins. If the decree changes the configuration, the node
   * adopts the new configuration.
   *
   * During a snapshot sync, the rows received so far already reflect every decree up to the sync's `upTo` slot. If
   * `slot` is at most `upTo`, the store ignores puts in the range that the sync has covered. A later decree may have
   * deleted such a key, and its tombstone may be gone, so the put could resurrect the key.
   */
  | { readonly type: 'merge'; readonly slot: number; readonly decree: Decree }
  /** Updates the marks, which record the merged slots. Tombstones from slots up to `floor` may now be dropped. */
  | ({ readonly type: 'marks' } & Marks)
  /**
   * Applies a snapshot chunk: merges the rows that were written after slot `after`, and records the sync's progress. If
   * the chunk is part of a whole snapshot, the `whole` field gives its row range. The store first deletes any local
   * rows in that range that are missing from the chunk.
   */
  | {
      readonly type: 'chunk'
      readonly after: number
      readonly chunk: Uint8Array
      readonly sync: SyncMark | null
      readonly whole: WholeRange | null
    }
  /**
   * Allows the store to discard the chosen decrees up to slot `through`. The decree in the currently accepted slot must
   * be kept.
   */
  | { readonly type: 'forget'; readonly through: number }
  /** Records that this node permanently belongs to the cluster. `config` is the latest configuration it knows. */
  | { readonly type: 'formed'; readonly config: Config }

/**
 * The row range covered by one chunk of a whole snapshot. `behind` is the exclusive start cursor, and `through` is the
 * end cursor. If `through` is empty, the range extends to the last row.
 *
 * The chunk reflects all slots up to `upTo`. If it lacks a local row from one of those slots, that row has been
 * deleted. The node replaces the row with a tombstone, because every deletion after slot `Marks.floor` must have one.
 */
export interface WholeRange {
  readonly behind: string
  readonly through: string
  readonly upTo: number
}

/**
 * What the host must do after a step, in this order:
 *
 * 1. `persist`: make all writes of the step durable, in **one atomic write** after those of earlier steps. Readers of
 *    the store see them at once. When they are durable, the host calls `step` with `persisted` and the `token`.
 * 2. `send`: send these messages, without waiting for the write. The core itself keeps back messages that must wait for
 *    a durable write. Each message may be lost, duplicated or delayed.
 * 3. `notices`: pass them to the other parts of the node, in order. The writes of the step are visible by then.
 */
export interface Effects {
  readonly persist: { readonly token: number; readonly writes: readonly Write[] } | null
  readonly send: readonly Message[]
  readonly notices: readonly Notice[]
}

export type Notice =
  /** The role of this node or the known leader has changed. */
  | { readonly type: 'role'; readonly role: Role; readonly leader: NodeId | null }
  /**
   * This node has won `ballot`. `reproposed` is the decree from an earlier ballot that it must propose again. The node
   * has merged every slot before that decree, or all slots if `reproposed` is null. Programs may now run against the
   * store with that decree applied on top, but **no response may be sent** before the `established` notice.
   */
  | { readonly type: 'leading'; readonly ballot: Ballot; readonly slot: number; readonly reproposed: Decree | null }
  /**
   * The new leader may now send responses: its re-proposed decree has been chosen in this ballot, or it had nothing to
   * re-propose.
   */
  | { readonly type: 'established' }
  /** The batch has been proposed for `slot`. */
  | { readonly type: 'proposed'; readonly slot: number }
  /** The decree that this leader proposed for `slot` has been chosen in the current ballot. */
  | { readonly type: 'chosen'; readonly slot: number }
  /** This follower has merged `slot`, after learning from a majority of votes that the slot is chosen. */
  | { readonly type: 'learned'; readonly slot: number }
  /**
   * A heartbeat round is starting. Once acknowledged, it confirms the leadership for every read that arrived before
   * this notice.
   */
  | { readonly type: 'round'; readonly round: number }
  /**
   * A majority acknowledged the heartbeat for `round`, and none of those members had promised a higher ballot. This
   * also confirms all earlier rounds.
   */
  | { readonly type: 'confirmed'; readonly round: number }
  /** This node has been removed from the cluster and is no longer needed. */
  | { readonly type: 'removed'; readonly config: Config }
  /** This node is no longer the leader. Its outstanding proposals may still be chosen later. */
  | { readonly type: 'deposed'; readonly leader: NodeId | null }
  /**
   * A peer has requested a snapshot chunk. The host must read the chunk from the store and reply with a `syncChunk`
   * message. The reply carries this notice's fields and the tombstone floor (`Marks.floor`). The host must look up the
   * floor after it has read the chunk.
   */
  | {
      readonly type: 'serve'
      readonly to: NodeId
      readonly nonce: number
      readonly after: number
      readonly cursor: string
      readonly upTo: number
    }

/**
 * A node's role in consensus. A node remains a `candidate` while it requests promises, catches up, and waits for its
 * re-proposed decree to be chosen.
 */
export type Role = 'follower' | 'candidate' | 'leader'
