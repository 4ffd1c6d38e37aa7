import type { ParseJob, ParseOutcome } from '../../lang/index.ts'
import type { WorkClock } from '../../proto/util/time-budget.ts'
import type { CoreOptions, NodeId, Notice, Write } from '../core/index.ts'
import type { ExecutorOptions, LoadObserver, Programs } from '../exec/index.ts'
import type { HistoryBounds } from '../history/index.ts'
import type { PeerMessage } from '../peer/index.ts'
import type { ChunkRead, IdentityWrite, MergedRows, ReadView, Restored, Store, Usage } from '../store/index.ts'
import type { WatchOptions } from '../watch/index.ts'
import type { Log } from './event-log.ts'
import type { RetentionOptions } from './retention.ts'

/** A peer's request for a snapshot chunk. The host must read the chunk's rows from the store. */
export type ChunkRequestNotice = Extract<Notice, { type: 'serve' }>

/** The store's part in copying files to a new node. See `DurableStore.offerFile` and the methods after it. */
export interface FileHost {
  /** The size of the parts in which a file is requested. */
  readonly partBytes: number
  offer: Store['offerFile']
  /** Runs a step of background work, and then rests if clients are active. */
  paced(step: () => Promise<void>): Promise<void>
  mayReceive(): boolean
  receive: Store['receiveFile']
  discard: Store['discardFile']
  /** If the file is sound, the host stops the engine, and starts another one on the new data. */
  install: Store['installFile']
}

/** What an engine needs from its environment. */
export interface EngineHost {
  readonly loadObserver?: LoadObserver
  /**
   * Persists the writes atomically and in call order, then calls `durable` asynchronously. Reads see the writes as soon
   * as this method returns. If the disk fails, the host stops the node.
   *
   * If `isDeferred` is set, the host may postpone the disk write until the next call to `write` or `flush`.
   */
  write(writes: readonly (Write | IdentityWrite)[], durable: () => void, isDeferred?: boolean): void
  /** Starts to persist a deferred write. */
  flush(): void
  /** Whether the storage has a long queue of writes, because checkpoints cannot keep up. */
  isBacklogged(): boolean
  /** Returns false if another process may have taken over this node's storage. See `OpenStorage.isHeld`. */
  holdsStorage(): boolean
  /** Whether storage is so slow that reads should not wait for pending writes. See `OpenStorage.isSlow`. */
  areSyncsCostly(): boolean
  /** See `OpenStorage.syncMs`. */
  syncMs?(): number
  /** Sends a message, which may be lost. */
  send(address: string, message: PeerMessage): void
  /**
   * Reads a snapshot chunk and passes it to `done` asynchronously. The snapshot includes every write so far. There
   * is no call if the chunk would contain a lost entry.
   *
   * The host may throttle these reads to avoid slowing down clients, unless `isUrgent` is set. A chunk for or from a
   * new leader is urgent, because the leader may be unable to serve clients until the transfer has finished.
   */
  serve(request: ChunkRequestNotice, isUrgent: boolean, done: (chunk: ChunkRead) => void): void
  /** Returns the part of a received chunk that can be merged in one turn, or null for all of it. See `shortenChunk`. */
  shorten(chunk: ChunkRead, wholeFrom: string | null): ChunkRead | null
  /**
   * Reads a chunk of the on-disk data, so that members can compare their copies. Calls `done` asynchronously with the
   * chunk, which reflects all slots <= `piece.upTo`. If the chunk cannot be read now, `done` is not called.
   */
  storedChunk(
    request: { readonly cursor: string; readonly slotMin: number },
    done: (chunk: ChunkRead & { readonly upTo: number }) => void,
  ): void
  readonly files: FileHost
  /**
   * Measures the data's disk usage and passes the result to `done` asynchronously. If `isSettled` is true, a checkpoint
   * is written first, so that deleted rows are not counted. See `Store.measure`.
   */
  measure(isSettled: boolean, done: (usage: Usage) => void): void
  /** Calls `run` at the end of this event loop turn. This lets all requests from the same turn share a batch. */
  soon(run: () => void): void
  /** Calls `run` after approximately `ms` milliseconds. */
  later(ms: number, run: () => void): void
  /**
   * Called when work arrives. The host must deliver any ticks that it deferred while the node was idle, and resume
   * ticking. See `Engine.restTicks`.
   *
   * Peer messages do not trigger `wake`, so the host must also deliver the deferred ticks before calling
   * `Engine.receive`.
   */
  wake?(): void
  /** Monotonic time in ms. Request deadlines use this clock. */
  nowMs(): number
  /** The clock used to measure work against time budgets. Defaults to the process clock. */
  readonly workClock?: WorkClock
  /** Wall-clock time, ms since 1970. */
  wallClockMs(): number
  /** Returns a new UUID, which must be globally unique. */
  uuid(): string
  /**
   * Parses a large program without blocking the event loop. Calls `done` asynchronously with the result, or with null
   * if the parser died. The engine submits one job at a time.
   */
  parse(job: ParseJob, done: (outcome: ParseOutcome | null) => void): void
  /** Called when the node first has a cluster configuration, and whenever the member addresses change. */
  reconfigured?(): void
  /**
   * Reports that the node cannot continue. Called once, after the engine has stopped. `isRemoved` is true if the node
   * was removed from the cluster.
   */
  fatal(why: string, error?: unknown, isRemoved?: boolean): void
}

export interface EngineOptions {
  /** This node's id. It must be durable before the engine is created. */
  readonly id: NodeId
  readonly address: string
  /** The hash of the admin secret in this node's data directory, if there is one. */
  readonly localAdmin?: string | undefined
  /** The version of the time zone rules, which the node reports to its peers. */
  readonly zoneRules?: string
  /** Whether this node asks to join an existing cluster when it starts without data. Default false. */
  readonly joins?: boolean | undefined
  /** Whether the host can restart the engine, so that a joining node may copy files. Default false. */
  readonly receivesFile?: boolean | undefined
  /**
   * Whether this node may form a new cluster. Default true. Pass false if the node has lost its data, because a new,
   * empty cluster would hide the loss.
   */
  readonly mayFound?: boolean | undefined
  /**
   * The addresses of the cluster's nodes. For a new cluster, this is the sorted list of initial members, including this
   * node.
   */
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
  /**
   * The interval between data comparisons, in ticks. Each comparison checks one chunk of this node's data against
   * another member's copy. Default 100.
   */
  readonly comparisonTicks?: number | undefined
  /** Whether to move leadership to the member that would give clients the lowest mean latency. Default false. */
  readonly isPlacing?: boolean | undefined
  /** Whether all members read the same `wallClockMs`, as in an in-process cluster. Default false. */
  readonly sharesClock?: boolean | undefined
  /** The program compiler. Defaults to a new `ProgramCache`. */
  readonly programs?: Programs | undefined
  /** Seed for randomized timeouts. It should differ between nodes and between restarts. */
  readonly seed: number
  /** Hashes a string to a hexadecimal digest. All nodes must use the same function. */
  readonly hash: (text: string) => string
}
