import type { Message } from './messages.ts'
import type { Accepted, Ballot, Config, Decree, Marks, NodeId, SyncMark } from './types.ts'

/** An input to the consensus state machine (`Core`). */
export type Event =
  | { readonly type: 'message'; readonly message: Message }
  /**
   * One unit of time has passed. If set, `collectMax` is the highest slot whose tombstones may be dropped. A
   * reconnecting watcher needs the newer tombstones to learn what was deleted. For `isPreparing` and
   * `avoided`, see `State`. `busyMs` is the time spent on requests since the previous tick, with at least 1 ms for each
   * request.
   */
  | {
      readonly type: 'tick'
      readonly collectMax?: number
      readonly isPreparing?: boolean
      readonly avoided?: readonly NodeId[]
      readonly busyMs?: number
    }
  /**
   * Proposes a batch for the next slot. Allowed only while `Core.canPropose` is true. If `votesToAll` is set, followers
   * send their votes to all members. This takes more messages, but followers learn sooner that the slot is chosen.
   */
  | { readonly type: 'propose'; readonly body: Uint8Array; readonly count: number; readonly votesToAll?: boolean }
  /**
   * Requests a heartbeat round to confirm that this node is still the leader, so that it can answer pending reads. Has
   * no effect if such a round is already scheduled.
   */
  | { readonly type: 'confirm' }
  /** The write batch identified by `token` is durable, as are all earlier batches. Tokens must be reported in order. */
  | { readonly type: 'persisted'; readonly token: number }
  /** The connection to this member is down, and an attempt to reconnect has failed. */
  | { readonly type: 'unreachable'; readonly node: NodeId }
  /**
   * Asks this node to hand off leadership, e.g. because it is about to stop. If `to` is set, only that member may take
   * over, and it must be responsive and caught up.
   */
  | { readonly type: 'handoff'; readonly to?: NodeId }
  /**
   * Asks the leader to propose `config` in its next decree. This starts or cancels a membership change, or updates a
   * member's address. Ignored unless this node is the leader and `config` has the next version number; see
   * `membership.ts`.
   */
  | { readonly type: 'reconfigure'; readonly config: Config }

/** A change to the durable state. */
export type Write =
  | { readonly type: 'promised'; readonly ballot: Ballot }
  /**
   * Replaces this node's accepted decree. The node also adopts the decree's configuration, unless it already has a
   * newer configuration.
   *
   * The previous accepted decree is discarded. To keep its changes, `merge` it in the same write batch or an earlier
   * one.
   */
  | ({ readonly type: 'accepted' } & Accepted)
  /**
   * Applies the decree chosen for `slot`, including any configuration change, and adds the decree to the list of recent
   * decrees. Decrees can be applied out of order, so for each key the write from the highest slot wins.
   *
   * If the node is receiving a snapshot that already reflects this decree (see `SyncMark.upTo`), the store skips any
   * `put` in the key range received so far. Otherwise the `put` could resurrect a deleted key whose tombstone was
   * omitted from the snapshot.
   */
  | { readonly type: 'merge'; readonly slot: number; readonly decree: Decree }
  /** Records which slots this node has applied. Tombstones from slots up to `floor` may now be dropped. */
  | ({ readonly type: 'marks' } & Marks)
  /**
   * Applies a snapshot chunk and records the transfer's progress. The chunk contains rows whose slots are greater than
   * `after`.
   *
   * For a full snapshot, `whole` is the range that the chunk covers. Within this range, the store first deletes any
   * rows that the sender no longer has; see `WholeRange`.
   */
  | {
      readonly type: 'chunk'
      readonly after: number
      readonly chunk: Uint8Array
      readonly sync: SyncMark | null
      readonly whole: WholeRange | null
    }
  /**
   * Allows the store to discard the chosen decrees in slots <= `through`, except for the decree in this node's most
   * recently accepted slot.
   */
  | { readonly type: 'forget'; readonly through: number }
  /** Records that this node permanently belongs to the cluster. `config` is the latest configuration it knows. */
  | { readonly type: 'formed'; readonly config: Config }

/**
 * The range of rows covered by one chunk of a full snapshot. `behind` is the start cursor (exclusive), and `through` is
 * the end cursor (inclusive). An empty `through` means the end of the store.
 *
 * A snapshot may omit old tombstones, so the receiver has to infer deletions within the range. The chunk reflects every
 * write in slots <= `upTo`. If a local row was written in one of those slots but is missing from the chunk, the row
 * must have been deleted. The receiver replaces the row with a tombstone, because every deletion after slot
 * `Marks.floor` needs one.
 */
export interface WholeRange {
  readonly behind: string
  readonly through: string
  readonly upTo: number
}

/**
 * What the host must do after a step, in this order:
 *
 * 1. `persist`: write all of the step's changes **atomically**, after those of earlier steps. Readers of the store
 *    see the changes immediately. Once they are durable, call `step` with a `persisted` event for `token`.
 * 2. `send`: send the messages without waiting for the write. The core itself holds back any message that must wait
 *    for a durable write. Messages may be lost, duplicated or delayed.
 * 3. `notices`: pass them to the rest of the node, in order. The step's writes are visible by then.
 */
export interface Effects {
  readonly persist: { readonly token: number; readonly writes: readonly Write[] } | null
  readonly send: readonly Message[]
  readonly notices: readonly Notice[]
}

export type Notice =
  /** This node has changed its role, or its view of who the leader is. */
  | { readonly type: 'role'; readonly role: Role; readonly leader: NodeId | null }
  /**
   * This node has won the election for `ballot` and has caught up. `reproposed` is the latest accepted decree found
   * during the election, if any. This node must propose that decree again, even if it is already chosen.
   *
   * Programs may now run against the store with `reproposed` applied on top, but **no response may be sent** before the
   * `established` notice.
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
  /** This follower has learned that a majority voted for the decree in `slot`, and has merged the decree. */
  | { readonly type: 'learned'; readonly slot: number }
  /**
   * A heartbeat round is starting, to confirm that this node is still the leader. The confirmation will be valid for
   * every read that arrived before this notice.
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
   * A peer has requested a snapshot chunk. The host must read the chunk and reply with a `syncChunk` message that
   * echoes these fields.
   *
   * The reply also includes `Marks.floor`, the slot up to which tombstones may be missing. Read the chunk first and the
   * floor second, because the store may drop more tombstones in the meantime.
   */
  | {
      readonly type: 'serve'
      readonly to: NodeId
      readonly nonce: number
      readonly after: number
      readonly cursor: string
      readonly upTo: number
      /** The reply may continue with further chunks until it reaches one of these limits. */
      readonly series?: { readonly chunks: number; readonly bytes: number }
    }

/**
 * A node's role in consensus. A node remains a `candidate` while it requests promises, catches up, and waits for its
 * re-proposed decree to be chosen.
 */
export type Role = 'follower' | 'candidate' | 'leader'
