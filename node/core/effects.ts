import type { Message } from './messages.ts'
import type { Accepted, Ballot, Config, Decree, Marks, NodeId, SyncMark } from './types.ts'

/** The inputs of a core. */
export type Event =
  | { readonly type: 'message'; readonly message: Message }
  /**
   * One unit of time has passed. `collectMax` is the highest slot whose tombstones may be dropped, because clients
   * still need later tombstones. By default there is no limit.
   */
  | { readonly type: 'tick'; readonly collectMax?: number }
  /**
   * Proposes the batch for the next slot. Allowed only while `Core.canPropose` is true. If `votesToAll` is set,
   * followers send their votes to all members. They then learn sooner that the slot is chosen, at the cost of more
   * messages.
   */
  | { readonly type: 'propose'; readonly body: Uint8Array; readonly count: number; readonly votesToAll?: boolean }
  /** Reads are waiting. Starts a round that confirms leadership, unless a sufficient one is about to start. */
  | { readonly type: 'confirm' }
  /** All writes up to this token are durable. Tokens are confirmed in order. */
  | { readonly type: 'persisted'; readonly token: number }
  /** The stream to this member is broken and cannot be opened again. */
  | { readonly type: 'unreachable'; readonly node: NodeId }
  /**
   * Transfers the leadership, as a rotation does, because this node is about to stop or `to` should lead instead. With
   * `to`, only that member may take over, and only if it is fit to lead.
   */
  | { readonly type: 'handoff'; readonly to?: NodeId }
  /**
   * Starts or cancels a membership change, or records a member's address. The next decree introduces this
   * configuration. Ignored unless this node is the leader and the configuration directly follows the current one; see
   * `membership.ts`.
   */
  | { readonly type: 'reconfigure'; readonly config: Config }

/** A change to the durable state. */
export type Write =
  | { readonly type: 'promised'; readonly ballot: Ballot }
  /**
   * Replaces the accepted decree. The previous one is discarded unless it is merged, earlier or in the same batch. The
   * decree's configuration becomes the node's unless the node has a later one.
   */
  | ({ readonly type: 'accepted' } & Accepted)
  /**
   * The decree of this slot is chosen. Keeps it among the recent decrees, and merges its patch into the entries; for
   * each key, the entry with the highest slot wins. If the decree changes the configuration, the node adopts it.
   *
   * For rows up to its cursor, a sync in progress has already delivered the effects of all decrees up to slot `upTo`.
   * Puts by such a decree to those rows are ignored: a later decree may have deleted them, and its tombstone may be
   * gone.
   */
  | { readonly type: 'merge'; readonly slot: number; readonly decree: Decree }
  /** Changes the marks. Tombstones of slots up to `floor` are no longer needed. */
  | ({ readonly type: 'marks' } & Marks)
  /**
   * Applies a snapshot chunk: merges its rows from slots above `after`, and records the progress of the sync. If
   * `whole` is set, local rows in that range that are missing from the chunk are deleted first.
   */
  | {
      readonly type: 'chunk'
      readonly after: number
      readonly chunk: Uint8Array
      readonly sync: SyncMark | null
      readonly whole: WholeRange | null
    }
  /** Chosen decrees of slots up to this one are no longer needed, except the one in the slot of the accepted decree. */
  | { readonly type: 'forget'; readonly through: number }
  /** Records that this node permanently belongs to the cluster. `config` is the latest configuration it knows. */
  | { readonly type: 'formed'; readonly config: Config }

/**
 * The part of a whole snapshot that a chunk covers: the rows after the cursor `behind`, up to `through` (or to the end,
 * if `through` is empty). If a local row in this range has a slot up to `upTo` and is missing from the chunk, the row
 * has been deleted. The node keeps a tombstone for it, because a node must have all tombstones above its floor.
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
   * This node has won ballot `ballot`. Its store is complete up to the slot before `reproposed`, or up to the last slot
   * if that is null. Programs may run on the store and the re-proposed decree, but **no response may be sent** before
   * `established`.
   */
  | { readonly type: 'leading'; readonly ballot: Ballot; readonly slot: number; readonly reproposed: Decree | null }
  /** The re-proposed slot is chosen in this ballot, or there was none. Responses may be sent from now on. */
  | { readonly type: 'established' }
  /** The batch has been proposed for `slot`. */
  | { readonly type: 'proposed'; readonly slot: number }
  /** The slot in flight is chosen in this ballot. */
  | { readonly type: 'chosen'; readonly slot: number }
  /** This node does not lead and has counted the votes itself: the slot is chosen, and merged here. */
  | { readonly type: 'learned'; readonly slot: number }
  /** The confirming round `round` starts now. It covers every read that arrived before this notice. */
  | { readonly type: 'round'; readonly round: number }
  /** A majority responded to `round` without having promised a higher ballot. This also confirms all earlier rounds. */
  | { readonly type: 'confirmed'; readonly round: number }
  /** This node has been removed from the cluster, which does not need it any more. */
  | { readonly type: 'removed'; readonly config: Config }
  /**
   * This node has lost the leadership. Slots that it has proposed, and that are not known to be chosen, may still be
   * chosen later.
   */
  | { readonly type: 'deposed'; readonly leader: NodeId | null }
  /**
   * A peer requests a snapshot chunk. Read it from the store, then send `syncChunk` with these fields and with this
   * node's floor as of the end of the read.
   */
  | {
      readonly type: 'serve'
      readonly to: NodeId
      readonly nonce: number
      readonly after: number
      readonly cursor: string
      readonly upTo: number
    }

/** A `candidate` is requesting promises, catching up, or waiting for its re-proposed slot to be chosen. */
export type Role = 'follower' | 'candidate' | 'leader'
