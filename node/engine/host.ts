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

/** A peer's request for a snapshot chunk, whose rows must be read from the store. */
export type Serve = Extract<Notice, { type: 'serve' }>

/** What an engine needs from its environment. */
export interface EngineHost {
  /**
   * Persists the writes atomically, after those of earlier calls. They are visible in the view when this call returns.
   * `durable` is always called asynchronously. If the disk fails, the host stops the node.
   */
  write(writes: readonly (Write | IdentityWrite)[], durable: () => void): void
  /** See `OpenStorage.isHeld`. */
  holdsStorage(): boolean
  /** See `OpenStorage.isSlow`. */
  isStorageSlow(): boolean
  /** Sends a message, which may be lost. */
  send(address: string, message: PeerMessage): void
  /**
   * Reads a chunk of a snapshot that includes every write so far, and passes it to `done` asynchronously. `isUrgent`
   * means that a new leader needs the chunk while clients are waiting. Otherwise the host may throttle the work so that
   * it does not affect clients.
   */
  serve(request: Serve, isUrgent: boolean, done: (piece: ChunkRead) => void): void
  /**
   * Reads a chunk of an on-disk snapshot and passes it to `done` asynchronously, with the slot up to which the snapshot
   * is complete. See `Store.snapshot`. If a row is unreadable, the host calls `Comparison.metDamage` instead.
   */
  storedChunk(
    request: { readonly cursor: string; readonly slotMin: number },
    done: (piece: ChunkRead & { readonly upTo: number }) => void,
  ): void
  /**
   * Measures the disk space used by the data and passes the result to `done` asynchronously. See `Store.measure` for
   * the meaning of `isSettled`.
   */
  measure(isSettled: boolean, done: (usage: Usage) => void): void
  /**
   * Calls `run` after the other work of this turn of the event loop, so that the requests of one turn share a batch.
   */
  soon(run: () => void): void
  /** Calls `run` after approximately `ms` milliseconds. */
  later(ms: number, run: () => void): void
  /**
   * For hosts that defer ticks (see `Engine.restTicks`): delivers the deferred ticks now, and the next tick on time.
   * The engine calls this before handling any call other than `receive`.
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
   * Parses a large program shape (its text without literal values) without blocking the event loop. Calls `done`
   * asynchronously with the result, or with null if the parser died. The engine submits one job at a time.
   */
  parse(job: ParseJob, done: (outcome: ParseOutcome | null) => void): void
  /** Called when the node learns of a cluster, and whenever the member addresses change. */
  reconfigured?(): void
  /**
   * Called once, after the engine has stopped, if the node cannot continue. `isRemoved` is set if the reason is its
   * removal from the cluster.
   */
  fatal(why: string, error?: unknown, isRemoved?: boolean): void
}

export interface EngineOptions {
  /** This node's id. It must be durable before the engine is created. */
  readonly id: NodeId
  readonly address: string
  /** The hash of the secret in the node's data directory. Undefined if there is none. */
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
  /** Bounds on what is retained for watching clients while they are disconnected. */
  readonly retention?: Partial<RetentionOptions> | undefined
  /** Bounds on the history of recent changes. Default: the node keeps none. */
  readonly history?: Partial<HistoryBounds> | undefined
  /** Ticks between chunks when comparing data with another member. Default 100. */
  readonly comparisonTicks?: number | undefined
  /** Whether to move the leadership to the member with the lowest mean latency for the callers. Default false. */
  readonly isPlacing?: boolean | undefined
  /** The compiler of programs. Default: the language's cache. */
  readonly programs?: Programs | undefined
  /** Seed for randomized timeouts. It should differ for each start of each node. */
  readonly seed: number
  /** Hexadecimal digest of a text; the same function on all nodes. */
  readonly hash: (text: string) => string
}
