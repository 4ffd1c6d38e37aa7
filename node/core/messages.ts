import type { Accepted, Ballot, Config, Decree, NodeId } from './types.ts'

/** A message between members. A node ignores messages for another node or another cluster. */
export interface Message {
  readonly cluster: string
  readonly from: NodeId
  readonly to: NodeId
  readonly body: MessageBody
}

/** Decides which of several candidates should lead: the one that has accepted and merged the most. */
export interface Credentials {
  readonly acceptedSlot: number
  readonly acceptedBallot: Ballot
  readonly complete: number
}

export type MessageBody =
  /** Asks for a promise (rule B). */
  | { readonly type: 'prepare'; readonly ballot: Ballot }
  /** Sent when the promise is durable. */
  | {
      readonly type: 'promise'
      readonly ballot: Ballot
      readonly accepted: Accepted | null
      readonly applied: number
      readonly complete: number
      readonly floor: number
      readonly config: Config
    }
  /** Asks to accept a decree (rule A). An `accept` for slot n implies that slot n - 1 is chosen. */
  | {
      readonly type: 'accept'
      readonly ballot: Ballot
      readonly slot: number
      readonly origin: Ballot
      readonly decree: Decree
      /**
       * Votes go to all members instead of the leader alone, so that each member can count them and learn that the slot
       * is chosen.
       */
      readonly votesToAll: boolean
    }
  /** A vote for a decree, sent when the accepted decree is durable. */
  | { readonly type: 'voted'; readonly ballot: Ballot; readonly slot: number }
  /**
   * The sender lacks the decree of `slot`. Either the sender cannot accept slot + 1 and has written nothing (rule A3),
   * or it received the slot's data in a snapshot, which contains no decrees.
   */
  | { readonly type: 'missing'; readonly ballot: Ballot; readonly slot: number; readonly complete: number }
  /** The receiver's ballot or slot is outdated (rules A1, B). */
  | {
      readonly type: 'refused'
      readonly ballot: Ballot
      readonly promised: Ballot
      readonly acceptedSlot: number
      readonly config: Config
    }
  /**
   * The leader's heartbeat. `chosen` is the latest slot chosen in this ballot, or 0 if there is none (rule F). For
   * `collectable`, see `State.collectable`.
   */
  | {
      readonly type: 'heartbeat'
      readonly ballot: Ballot
      readonly chosen: number
      readonly round: number
      readonly collectable: number
    }
  /** When the sender received the heartbeat of `round`, it had promised no ballot above `ballot` (rule E). */
  | {
      readonly type: 'heartbeatAck'
      readonly ballot: Ballot
      readonly round: number
      readonly complete: number
      readonly applied: number
      /**
       * The sender's software supports floors, so it can catch up from nodes that have dropped tombstones. Older
       * software cannot.
       */
      readonly collects: boolean
      /** Version of the sender's configuration; 0 from Decree 0.1.0, which does not support membership changes. */
      readonly configVersion: number
    }
  /**
   * The latest configuration that the sender knows. It is sent to members that may have missed a change. A non-member
   * also sends it to check whether it is still excluded. If the configuration excludes the receiver, the change is
   * complete and the receiver is no longer needed.
   */
  | { readonly type: 'config'; readonly config: Config }
  /** Asks whether the receiver would support a candidacy. Changes nothing durable. */
  | { readonly type: 'preVote'; readonly nonce: number; readonly credentials: Credentials }
  | {
      readonly type: 'preVoteReply'
      readonly nonce: number
      readonly granted: boolean
      readonly promised: Ballot
    }
  /** The leader of `ballot` asks the receiver to take over immediately. */
  | { readonly type: 'handoff'; readonly ballot: Ballot }
  /** This decree is chosen for this slot. */
  | { readonly type: 'chosen'; readonly slot: number; readonly decree: Decree }
  /** Requests all data from slots above `after`, which is 0 for a whole snapshot. */
  | {
      readonly type: 'syncRequest'
      readonly nonce: number
      readonly after: number
      /** For a snapshot, the row to resume after. Empty to start from the beginning. */
      readonly cursor: string
      /**
       * Requests a snapshot that also includes rows from slots above the source's `complete` mark. A new leader needs
       * those rows to catch up (rule C).
       */
      readonly everything: boolean
      /** Send rows, not decrees. A node that requests a whole snapshot already has most of the decrees. */
      readonly whole: boolean
      /**
       * Set if the sender only wants to compare the rows with its own copy, and absent for a real sync. For a
       * comparison, the rows on disk are sufficient if they include every slot up to this value. The host answers such
       * requests, so the core never sees them.
       */
      readonly compares?: number
    }
  /** All decrees of the slots from after + 1 to `complete` have been sent as `chosen` messages. */
  | { readonly type: 'syncEnd'; readonly nonce: number; readonly complete: number }
  /** A chunk of a snapshot. */
  | {
      readonly type: 'syncChunk'
      readonly nonce: number
      readonly after: number
      /** Where the next chunk starts; empty if this is the last one. */
      readonly cursor: string
      /** The source's durable `complete` before it read the chunk. */
      readonly upTo: number
      /** The source's floor after it read the chunk. Tombstones of slots up to this one may be missing. */
      readonly floor: number
      readonly chunk: Uint8Array
    }

/** The body of a message of this type. */
export type Body<T extends MessageBody['type']> = Extract<MessageBody, { type: T }>
