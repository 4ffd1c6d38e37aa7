import { SlicedWork } from '../../proto/util/sliced-work.ts'
import { DEFAULT_WATCH_OPTIONS, type ServedCall, type StreamHub, type WatchCall, WatchStream } from '../watch/index.ts'
import { changeReader } from './change-reader.ts'
import type { Connector } from './connector.ts'
import { allFrom, type SeenChanges } from './horizons.ts'
import { toName } from './rows.ts'
import { type PostgresWatch, postgresWatch } from './watch.ts'

/**
 * How often to poll the database for changes while any watch is open, in ms. A write through this server also triggers
 * an immediate poll.
 */
const POLL_MS = 100
/** Clients expect at least one heartbeat per second, so this interval is slightly shorter than a second. */
const HEARTBEAT_INTERVAL_MS = 900
/**
 * Maximum number of changed keys that a poll fetches. A poll that gets this many may have missed some keys, so it wakes
 * all watches.
 */
const POLLED_KEYS_MAX = 1_000

/** Serves clients that watch for changes. Stays idle while no watch is open. */
export type PostgresWatches = ReturnType<typeof postgresWatches>

export function postgresWatches(connector: Connector) {
  const reader = changeReader(connector)
  const work = new SlicedWork()
  /** The watches of each stream. */
  const streams = new Map<WatchStream<PostgresWatch>, Set<PostgresWatch>>()
  const watches = new Set<PostgresWatch>()
  /** Tracks which changes the poller has already seen, so that each change wakes the watches only once. */
  let known: SeenChanges = { ended: 0, unseen: [allFrom(0)] }
  let [nextPollMs, nextBeatMs] = [0, 0]
  let isPolling = false

  const hubFor = (own: Set<PostgresWatch>): StreamHub<PostgresWatch> => ({
    options: DEFAULT_WATCH_OPTIONS,
    isReady: true,
    // The poller can be ahead of a watch that is still querying its changes.
    get revision() {
      let lowest = known.ended
      for (const { revision } of own) lowest = Math.min(lowest, revision)
      return lowest
    },
    close: (watch) => {
      own.delete(watch)
      watches.delete(watch)
      watch.close()
    },
    // Never called, because this backend has no Paxos decrees to wait for.
    await: () => undefined,
  })

  /** Terminates all streams, so that their clients retry or switch to another server. */
  const reject = (why: string): void => {
    const ended = [...streams.keys()]
    streams.clear()
    for (const stream of ended) stream.reject(why)
  }
  const fail = (): void => reject('the database cannot be reached.')

  /** Wakes the watches whose keys have changed. */
  const pollOnce = async (): Promise<void> => {
    const { ended, unseen } = known
    const { horizon, forgotten, rows } = await reader.read({ name: 'names', unseen, values: [POLLED_KEYS_MAX] })
    known = horizon
    const changed = rows.map(({ key }) => toName(key))
    const areAllNamed = rows.length < POLLED_KEYS_MAX && ended >= forgotten
    for (const watch of watches) {
      if (!areAllNamed || changed.some((key) => key.startsWith(watch.prefix))) watch.poll()
      else watch.skipTo(horizon)
    }
  }

  const poll = (): void => {
    if (isPolling || watches.size === 0) return
    isPolling = true
    pollOnce()
      .catch(fail)
      .finally(() => {
        isPolling = false
      })
  }

  return {
    get size(): number {
      return watches.size
    },
    accept: (call: WatchCall): ServedCall => {
      const own = new Set<PostgresWatch>()
      const stream = new WatchStream(hubFor(own), work, call)
      streams.set(stream, own)
      return stream
    },
    begin: (stream: WatchStream<PostgresWatch>, id: number, prefix: string, after: number | null): void => {
      stream.add(id, (wake) => {
        const watch = postgresWatch(prefix, after, reader, fail, wake)
        watches.add(watch)
        streams.get(stream)?.add(watch)
        return watch
      })
    },
    end: (stream: WatchStream<PostgresWatch>): void => {
      streams.delete(stream)
      stream.close()
    },
    wrote: (): void => {
      nextPollMs = 0
      poll()
    },
    /**
     * Polls for changes and sends heartbeats when they are due. Call this about every 20 ms with the monotonic time.
     */
    tick: (nowMs: number): void => {
      if (nowMs >= nextPollMs) {
        nextPollMs = nowMs + POLL_MS
        poll()
      }
      if (nowMs < nextBeatMs) return
      nextBeatMs = nowMs + HEARTBEAT_INTERVAL_MS
      for (const stream of streams.keys()) stream.sendHeartbeat()
    },
    stop: async (): Promise<void> => {
      reject('this server is stopping.')
      await reader.close()
    },
  }
}
