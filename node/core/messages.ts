import type { Accepted, Ballot, Config, Decree, NodeId } from './types.ts'

/** A message between members. A node ignores messages for another node or another cluster. */
export interface Message<B = MessageBody> {
  readonly cluster: string
  readonly from: NodeId
  readonly to: NodeId
  readonly body: B
}

/**
 * Describes how up to date a candidate is. Candidates are ranked by `acceptedSlot`, then `acceptedBallot`, then
 * `complete` (the slot up to which the store has no gaps). Higher values win.
 */
export interface Credentials {
  readonly acceptedSlot: number
  readonly acceptedBallot: Ballot
  readonly complete: number
}

export type MessageBody =
  /** Asks for a promise (rule B). */
  | { readonly type: 'prepare'; readonly ballot: Ballot }
  /** The response to `prepare`, sent once the promise is durable. */
  | {
      readonly type: 'promise'
      readonly ballot: Ballot
      readonly accepted: Accepted | null
      readonly applied: number
      readonly complete: number
      readonly floor: number
      readonly config: Config
    }
  /** Asks the receiver to accept a decree (rule A). An `accept` for slot n implies that slot n - 1 is chosen. */
  | {
      readonly type: 'accept'
      readonly ballot: Ballot
      readonly slot: number
      readonly origin: Ballot
      readonly decree: Decree
      /**
       * Whether the receiver should send its vote to all members rather than only to the leader. This lets each member
       * count the votes and learn that the slot is chosen.
       */
      readonly votesToAll: boolean
    }
  /** A vote for a decree, sent when the accepted decree is durable. */
  | { readonly type: 'voted'; readonly ballot: Ballot; readonly slot: number }
  /**
   * Asks the leader for the decree of `slot`. Sent in two cases:
   * - The sender needs the decree before it can accept `slot + 1` (rule A3).
   * - The sender has caught up from a snapshot. Its watches need the latest decree, which snapshots do not contain.
   */
  | { readonly type: 'missing'; readonly ballot: Ballot; readonly slot: number; readonly complete: number }
  /** Rejects a request because its ballot or slot is outdated (rules A1 and B). */
  | {
      readonly type: 'refused'
      readonly ballot: Ballot
      readonly promised: Ballot
      readonly acceptedSlot: number
      readonly config: Config
    }
  /**
   * The leader's heartbeat. `chosen` is the latest slot chosen in this ballot, or 0 if there is none (rule F).
   * `collectable` is the slot up to which tombstones may be dropped (see `State.collectable`).
   */
  | {
      readonly type: 'heartbeat'
      readonly ballot: Ballot
      readonly chosen: number
      readonly round: number
      readonly collectable: number
    }
  /**
   * Acknowledges the heartbeat for `round`. It confirms that the sender had not promised a ballot above `ballot` when
   * the heartbeat arrived (rule E).
   */
  | {
      readonly type: 'heartbeatAck'
      readonly ballot: Ballot
      readonly round: number
      readonly complete: number
      readonly applied: number
      /** The sender's configuration version. */
      readonly configVersion: number
      /** Whether the sender has unrepaired damage. Only 0.9.0 runs in that state. */
      readonly isDamaged?: boolean | undefined
      /** Whether the sender is compiling stored programs. */
      readonly isPreparing?: boolean | undefined
    }
  /**
   * Sends the latest configuration to a node that may have missed a membership change. This is how a removed node
   * learns that it can shut down.
   *
   * A node can also send this message to check for updates: any member with a newer configuration sends it back.
   */
  | { readonly type: 'config'; readonly config: Config }
  /** Asks whether the receiver would support the sender in an election. A pre-vote changes no durable state. */
  | { readonly type: 'preVote'; readonly nonce: number; readonly credentials: Credentials }
  | {
      readonly type: 'preVoteReply'
      readonly nonce: number
      readonly granted: boolean
      readonly promised: Ballot
    }
  /** The leader of `ballot` asks the receiver to take over immediately. */
  | { readonly type: 'handoff'; readonly ballot: Ballot }
  /** Delivers the decree that was chosen for `slot`. */
  | { readonly type: 'chosen'; readonly slot: number; readonly decree: Decree }
  /** Requests all data written after slot `after`. If `after` is 0, the request covers the whole store. */
  | {
      readonly type: 'syncRequest'
      readonly nonce: number
      readonly after: number
      /** For a snapshot, the row to resume after. Empty to start from the beginning. */
      readonly cursor: string
      /**
       * Asks for a snapshot that reflects all applied decrees, including those applied out of order. A new leader
       * catches up by combining such snapshots from several nodes (rule C in docs/internals/protocol.md).
       */
      readonly everything: boolean
      /**
       * Asks for a snapshot of every row, even if the receiver could send decrees instead. A full snapshot lets the
       * requester work out which keys were deleted, even after their tombstones have been dropped.
       */
      readonly whole: boolean
      /** Further chunks may follow the first until the response has this size. */
      readonly seriesBytes?: number | undefined
    }
  /** Ends the series of `chosen` messages that answers a `syncRequest`. `complete` is the last slot in the series. */
  | { readonly type: 'syncEnd'; readonly nonce: number; readonly complete: number }
  /** A chunk of a snapshot. */
  | {
      readonly type: 'syncChunk'
      readonly nonce: number
      readonly after: number
      /** The cursor with which to request the next chunk. Empty in the final chunk. */
      readonly cursor: string
      /** Every decree up to this slot is durable on the sender and reflected in the chunk. */
      readonly upTo: number
      /**
       * Deletions up to this slot may be missing from the chunk, because the sender may have dropped their tombstones.
       * Set this field after reading the chunk, since more tombstones can be dropped in the meantime.
       */
      readonly floor: number
      readonly chunk: Uint8Array
      /** The cursor at which this chunk starts. Default: the request's cursor. */
      readonly behind?: string | undefined
      /** Whether the next chunk follows without a request. */
      readonly continues?: boolean | undefined
    }

/** The variant of `MessageBody` whose `type` is `T`. */
export type Body<T extends MessageBody['type']> = Extract<MessageBody, { type: T }>
