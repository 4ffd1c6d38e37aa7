import { SlicedWork } from '../../proto/util/sliced-work.ts'
import { nextTurn, setImmediate } from '../../proto/util/timers.ts'
import {
  DEFAULT_WATCH_OPTIONS,
  type LiveProgram,
  LiveQueries,
  type ServedCall,
  STALE_MS,
  type StreamHub,
  type WatchCall,
  type WatchDetail,
  WatchStream,
} from '../watch/index.ts'
import { type ChangeReader, pageAfter } from './change-reader.ts'
import type { Row } from './connection.ts'
import type { Connector } from './connector.ts'
import { AwaitingWriter } from './failures.ts'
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
/** The number of changed keys in a page. A full page wakes all watches. Only live queries need the further pages. */
const POLLED_KEYS_MAX = 1_000
/** If a poll has more pages, all live queries run again. */
const POLLED_PAGES_MAX = 50

/** Serves clients that watch for changes. Stays idle while no watch is open. */
export type PostgresWatches = ReturnType<typeof postgresWatches>

export function postgresWatches(connector: Connector, reader: ChangeReader) {
  const work = new SlicedWork()
  /** The watches of each stream. */
  const streams = new Map<WatchStream<PostgresWatch>, Set<PostgresWatch>>()
  const watches = new Set<PostgresWatch>()
  /** Tracks which changes the poller has already seen, so that each change wakes the watches only once. */
  let known: SeenChanges = { ended: 0, unseen: [allFrom(0)] }
  let nextPollMs = 0
  let nextBeatMs = 0
  let isPolling = false
  /** How long the current poll has taken, counted in ticks. */
  let pollingMs = 0
  /** Whether polls have been skipped. The backlog may then be the whole store, which is not worth paging through. */
  let wasIdle = true
  const live = new LiveQueries(DEFAULT_WATCH_OPTIONS, setImmediate)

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
  const fail = (error: unknown): void =>
    reject(error instanceof AwaitingWriter ? error.message : 'the database cannot be reached.')

  const readNames = ({ unseen }: SeenChanges, previous: readonly Row[]) =>
    reader.read(pageAfter(previous, { name: 'names', unseen, values: [POLLED_KEYS_MAX] }))

  /**
   * Reports the changes after `seen` to the live queries. A key that is written again between two pages may be in
   * neither. The next poll finds it, because that poll starts at the horizon of the `first` page.
   */
  const reportPages = async (seen: SeenChanges, first: Awaited<ReturnType<typeof readNames>>): Promise<void> => {
    for (let page = first, count = 1; live.size > 0; page = await readNames(seen, page.rows), count += 1) {
      if (seen.ended < page.forgotten) return live.changedAll()
      let rows = 0
      for (const step of live.changed(page.rows.map(({ key }) => toName(key)))) {
        rows += step
        if (rows < DEFAULT_WATCH_OPTIONS.rowsAtOnce) continue
        rows = 0
        await nextTurn()
      }
      if (page.rows.length < POLLED_KEYS_MAX) return
      if (wasIdle || count > POLLED_PAGES_MAX) return live.changedAll()
    }
  }

  /** Wakes the watches and live queries whose keys have changed. */
  const pollOnce = async (): Promise<void> => {
    const seen = known
    const first = await readNames(seen, [])
    const { horizon, forgotten, rows } = first
    known = horizon
    const changed = rows.map(({ key }) => toName(key))
    const areAllNamed = rows.length < POLLED_KEYS_MAX && seen.ended >= forgotten
    for (const watch of watches) {
      if (!areAllNamed || changed.some((key) => key.startsWith(watch.prefix))) watch.poll()
      else watch.skipTo(horizon)
    }
    await reportPages(seen, first)
    wasIdle = false
  }

  const poll = (): void => {
    const isIdle = watches.size + live.size === 0
    wasIdle ||= isIdle
    if (isPolling || isIdle) return
    isPolling = true
    pollOnce()
      .catch(fail)
      .finally(() => {
        isPolling = false
        pollingMs = 0
      })
  }

  return {
    cluster: connector.store,
    get epochs() {
      return connector.horizons.epochs
    },
    get size(): number {
      return watches.size + live.size
    },
    get liveStats(): LiveQueries['stats'] {
      return live.stats
    },
    subscribe: (stream: WatchStream<PostgresWatch>, id: number, program: LiveProgram): void =>
      live.subscribe(stream, id, program),
    accept: (call: WatchCall): ServedCall => {
      const own = new Set<PostgresWatch>()
      const stream = new WatchStream(hubFor(own), work, call)
      streams.set(stream, own)
      return stream
    },
    begin: (
      stream: WatchStream<PostgresWatch>,
      id: number,
      prefix: string,
      after: number | null,
      detail?: WatchDetail,
    ): void => {
      stream.add(id, (wake) => {
        const watch = postgresWatch(prefix, after, reader, fail, wake, detail)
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
     * Polls for changes and sends heartbeats when they are due. Call this every `intervalMs` with the monotonic time.
     */
    tick: (nowMs: number, intervalMs: number): void => {
      live.tick(intervalMs)
      if (isPolling) pollingMs += intervalMs
      if (pollingMs >= STALE_MS) live.disconnect('the database is not reporting its changes in time.')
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
