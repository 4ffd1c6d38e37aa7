import type { ParseJob, ParseOutcome } from '../../lang/index.ts'
import type { WorkClock } from '../../proto/util/time-budget.ts'
import type { CoreOptions, NodeId, Notice, Write } from '../core/index.ts'
import type { ExecutorOptions, Programs } from '../exec/index.ts'
import type { HistoryBounds } from '../history/index.ts'
import type { PeerMessage } from '../peer/index.ts'
import type { ChunkRead, IdentityWrite, MergedRows, ReadView, Restored, Usage } from '../store/index.ts'
import type { WatchOptions } from '../watch/index.ts'
import type { Log } from './event-log.ts'
import type { RetentionOptions } from './retention.ts'

/** A request of a peer for a chunk of a snapshot, whose rows must be read from the store. */
export type Serve = Extract<Notice, { type: 'serve' }>

/** What an engine needs from its environment. */
export interface EngineHost {
  /**
   * Makes the writes durable, all or none, after those of earlier calls. The view shows them when this call returns.
   * `durable` is called later, never before this call returns. If the disk fails, the host ends the node.
   */
  write(writes: readonly (Write | IdentityWrite)[], durable: () => void): void
  /** See `OpenStorage.isHeld`. */
  holdsStorage(): boolean
  /** See `OpenStorage.isSlow`. */
  isStorageSlow(): boolean
  /** Sends a message, which may be lost. */
  send(address: string, message: PeerMessage): void
  /**
   * Reads a chunk of a snapshot that includes every write made so far, and passes it to `done` later. `isUrgent`: a new
   * leader needs it, and clients wait. Otherwise the host may take its time, so that clients do not notice.
   */
  serve(request: Serve, isUrgent: boolean, done: (piece: ChunkRead) => void): void
  /**
   * Reads a chunk of a snapshot of the disk, and passes it to `done` later, with the slot up to which it includes every one.
   * See `Store.snapshot`. If a row cannot be read, the host calls `Comparison.metDamage` instead.
   */
  storedChunk(
    request: { readonly cursor: string; readonly slotMin: number },
    done: (piece: ChunkRead & { readonly upTo: number }) => void,
  ): void
  /**
   * Measures the space that the data takes, and passes it to `done`, never before this call returns. `isSettled`: see
   * `Store.measure`.
   */
  measure(isSettled: boolean, done: (usage: Usage) => void): void
  /**
   * Calls `run` after the other work of this turn of the event loop, so that the requests of one turn share a batch.
   */
  soon(run: () => void): void
  /** Calls `run` after about this time. */
  later(ms: number, run: () => void): void
  /**
   * For a host that puts off ticks (see `Engine.restTicks`): gives them now, and the next one on time. The engine calls it before
   * it does what it is asked, except in `receive`.
   */
  wake?(): void
  /** Monotonic time, ms. Deadlines of requests refer to it. */
  nowMs(): number
  /** Measures how long work takes. Default: the clock of the process. */
  readonly workClock?: WorkClock
  /** Wall-clock time, ms since 1970. */
  wallClockMs(): number
  /** A new, globally unique UUID for each call. */
  uuid(): string
  /**
   * Parses a large shape without blocking the event loop, and passes the result to `done`, never before this call
   * returns; null if the parser died. The engine gives it only one job at a time.
   */
  parse(job: ParseJob, done: (outcome: ParseOutcome | null) => void): void
  /** The node has learned of a cluster, or the addresses of its members have changed. */
  reconfigured?(): void
  /**
   * The node cannot continue. Called once, after the engine has ended. `isRemoved`: because it is not a member of the
   * cluster any more.
   */
  fatal(why: string, error?: unknown, isRemoved?: boolean): void
}

export interface EngineOptions {
  /** This node's id. It must be durable before the engine is created. */
  readonly id: NodeId
  readonly address: string
  /** The hash of the secret in the node's data directory. Undefined: there is none. */
  readonly localAdmin?: string | undefined
  /** Whether a node without data joins a cluster that exists already. Default false. */
  readonly joins?: boolean | undefined
  /** Whether a node without data may found a new cluster. False if it has lost its data. Default true. */
  readonly mayFound?: boolean | undefined
  /** Addresses of the cluster's nodes. In a new cluster: the initial members including this one, sorted. */
  readonly addresses: readonly string[]
  readonly restored: Restored
  readonly view: ReadView
  readonly merged: MergedRows
  readonly log: Log
  /** Maximum space for the data, bytes. Default: the whole disk except for a reserve. */
  readonly maxBytes?: number | undefined
  readonly core?: Partial<CoreOptions> | undefined
  readonly executor?: Partial<ExecutorOptions> | undefined
  /** Bounds on the work for clients that watch for changes. */
  readonly watches?: Partial<WatchOptions> | undefined
  /** Bounds on what is kept for such clients while they are away. */
  readonly retention?: Partial<RetentionOptions> | undefined
  /** Bounds on the history of recent changes. Default: the node keeps none. */
  readonly history?: Partial<HistoryBounds> | undefined
  /** Ticks between two pieces of data that are compared with another member. Default 100. */
  readonly comparisonTicks?: number | undefined
  /** Whether to move the leadership to the member with the lowest mean latency for the callers. Default false. */
  readonly isPlacing?: boolean | undefined
  /** The compiler of programs. Default: the language's cache. */
  readonly programs?: Programs | undefined
  /** Seed for drawing time-outs. It should be different for each start of each node. */
  readonly seed: number
  /** Hexadecimal digest of a text; the same function on all nodes. */
  readonly hash: (text: string) => string
}
