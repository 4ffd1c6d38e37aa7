import type { Epoch } from '../../proto/gen/decree/v1/store.ts'
import { SlicedWork } from '../../proto/util/sliced-work.ts'
import type { WorkClock } from '../../proto/util/time-budget.ts'
import type { History } from '../history/index.ts'
import { type MergeProgress, WatchHub } from './hub.ts'
import type { Timeline } from './hub-state.ts'
import type { LiveProgram, LiveQueries } from './live.ts'
import type { WatchOptions } from './options.ts'
import type { WatchedRows } from './rows.ts'
import { type WatchCall, WatchStream } from './stream.ts'
import type { WatchDetail } from './watch.ts'

/**
 * Ticks between heartbeats. Clients expect a heartbeat every second, so the interval is slightly shorter in case the
 * timer fires late.
 */
const HEARTBEAT_TICKS = 90

/** The node services that `Watches` depends on. */
export interface WatchesHost extends Timeline {
  readonly rows: WatchedRows
  readonly history?: History | undefined
  /** Returns the cluster id, or undefined if the node is not in a cluster yet. */
  cluster(): string | undefined
  merged(): MergeProgress
  /** Runs a function in a later turn of the event loop. */
  soon(run: () => void): void
  /** Measures how long work takes. Defaults to the process clock. */
  readonly workClock?: WorkClock | undefined
}

/** A streaming call that the server has accepted. Its methods manage the call's watches. */
export type ServedCall = Pick<
  WatchStream,
  'size' | 'has' | 'remove' | 'deny' | 'reject' | 'requestProgress' | 'setPaused'
>

/** Serves clients that watch for changes. A client opens a streaming call, which can carry many watches. */
export interface WatchService {
  /** Whether a watch can have the prefix `ALL_ENTRIES`. */
  readonly servesBackups?: true
  /** The id of the cluster being watched, if known. */
  readonly cluster?: string | undefined
  /** See `Timeline.epochs`. */
  readonly epochs?: readonly Epoch[] | undefined
  /**
   * Accepts a client's streaming call. If this server cannot serve watches, returns an error message instead, and the
   * client should try another server.
   */
  accept(call: WatchCall): ServedCall | string
  /**
   * Adds a watch on `prefix` to `call`. The client receives the changes newer than the revision `after`. If `after` is
   * 0, the watch starts with all existing entries. If it is null, the watch reports only future changes.
   */
  begin(call: ServedCall, id: number, prefix: string, after: number | null, detail?: WatchDetail): void
  /** Adds a live query to `call`. */
  subscribe(call: ServedCall, id: number, program: LiveProgram): void
  readonly liveStats: LiveQueries['stats']
  /** Called when the client has ended the call. */
  end(call: ServedCall): void
}

/** All watches on a node. Does not access the clock, disk or network directly. */
export class Watches implements WatchService {
  readonly servesBackups = true
  readonly #host: WatchesHost
  readonly #hub: WatchHub
  readonly #work: SlicedWork
  /** The streams, divided into `HEARTBEAT_TICKS` groups. Each tick sends heartbeats to one group, which spreads the load. */
  readonly #streams: readonly Set<WatchStream>[] = Array.from({ length: HEARTBEAT_TICKS }, () => new Set())
  #ticks = 0
  /** The reason why this node cannot serve watches, or null if it can. */
  #unavailableReason: string | null = 'this node has not found a leader yet.'

  constructor(host: WatchesHost, options: Partial<WatchOptions> = {}) {
    this.#host = host
    this.#hub = new WatchHub(host.rows, (run) => host.soon(run), options, host.history, host)
    this.#work = new SlicedWork(undefined, undefined, (run) => host.soon(run), host.workClock)
  }

  get cluster(): string | undefined {
    return this.#host.cluster()
  }

  get epochs(): readonly Epoch[] | undefined {
    return this.#host.epochs?.()
  }

  get size(): number {
    return this.#hub.size
  }

  /**
   * Whether the node must report its changes by calling `merged`. This flag can become false when there have been no
   * watches for a while.
   */
  get isActive(): boolean {
    return this.#hub.isActive
  }

  accept(call: WatchCall): WatchStream | string {
    if (this.#unavailableReason !== null) return this.#unavailableReason
    const stream = new WatchStream(this.#hub, this.#work, call)
    this.#streams[this.#ticks % HEARTBEAT_TICKS]?.add(stream)
    return stream
  }

  begin(stream: WatchStream, id: number, prefix: string, after: number | null, detail?: WatchDetail): void {
    stream.add(id, (wake) => this.#hub.open(prefix, after, this.#host.merged(), wake, detail))
  }

  subscribe(stream: WatchStream, id: number, program: LiveProgram): void {
    this.#hub.activate(this.#host.merged())
    this.#hub.live.subscribe(stream, id, program)
  }

  get liveStats(): LiveQueries['stats'] {
    return this.#hub.live.stats
  }

  brokenLiveInvariant(): string | undefined {
    return this.#hub.live.brokenInvariant()
  }

  end(stream: WatchStream): void {
    for (const streams of this.#streams) streams.delete(stream)
    stream.close()
  }

  /**
   * Notifies the watches that the node has applied decrees or snapshot chunks to its store. The node does not need to
   * call this method while `isActive` is false.
   */
  merged(decrees: Iterable<{ readonly slot: number; readonly body: Uint8Array }>): void {
    for (const { slot, body } of decrees) this.#hub.add(slot, body)
    this.#hub.proceed(this.#host.merged())
  }

  /**
   * Advances one tick. `unavailableReason` is null unless the node cannot serve watches. The reason is shown to
   * clients, so it must be a full sentence.
   */
  tick(unavailableReason: string | null): void {
    this.#ticks += 1
    this.#hub.tick()
    this.#unavailableReason = unavailableReason
    if (unavailableReason !== null) return this.reject(unavailableReason)
    if (this.#hub.isActive && !this.#hub.isReady) {
      // Poll for the latest decree, because watches need its revision. After catching up from a snapshot, the node
      // fetches that decree separately, and we are not always notified when the decree arrives.
      const merged = this.#host.merged()
      if (merged.isKnown) this.#hub.proceed(merged)
    }
    for (const stream of this.#streams[this.#ticks % HEARTBEAT_TICKS] ?? []) stream.sendHeartbeat()
  }

  /** Ends all streaming calls with the error message `why`, and marks this node as unable to serve watches. */
  reject(why: string): void {
    this.#unavailableReason = why
    for (const streams of this.#streams) {
      const ended = [...streams]
      streams.clear()
      for (const stream of ended) stream.reject(why)
    }
  }
}
