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
  /** Whether this process is certain that it still has exclusive access to its storage. See `OpenStorage.isHeld`. */
  holdsStorage(): boolean
  /** Whether writes are so slow that reads should not wait for them. See `OpenStorage.isSlow`. */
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
  /** Monotonic time in ms. Request deadlines use this clock. */
  nowMs(): number
  /** The clock used to measure work against time budgets. Defaults to the process clock. */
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
  /** Storage limit for the data, in bytes. Defaults to the whole disk minus a reserve. */
  readonly maxBytes?: number | undefined
  readonly core?: Partial<CoreOptions> | undefined
  readonly executor?: Partial<ExecutorOptions> | undefined
  /** Limits on the work that the node does to serve watchers. */
  readonly watches?: Partial<WatchOptions> | undefined
  /** Limits on the tombstones retained for disconnected watchers. */
  readonly retention?: Partial<RetentionOptions> | undefined
  /** Limits on the history of recent changes. If omitted, the node keeps no history. */
  readonly history?: Partial<HistoryBounds> | undefined
  /** Ticks between chunks when comparing data with another member. Default 100. */
  readonly comparisonTicks?: number | undefined
  /** Whether to move the leadership to the member with the lowest mean latency for the callers. Default false. */
  readonly isPlacing?: boolean | undefined
  /** The program compiler. Defaults to a new `ProgramCache`. */
  readonly programs?: Programs | undefined
  /** Seed for randomized timeouts. It should differ between nodes and between restarts. */
  readonly seed: number
  /** Hashes a string to a hexadecimal digest. All nodes must use the same function. */
  readonly hash: (text: string) => string
}
