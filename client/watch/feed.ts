import type { WatchBatch, WatchBegin, WatchRequest, WatchResponse } from '../../proto/gen/decree/v1/store.ts'
import { unshared } from '../../proto/wire/encode.ts'
import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import type { Ending, Line } from '../session/channel.ts'
import type { Connection } from '../session/connection.ts'
import { RENEWALS_MAX } from '../session/renewable-session.ts'
import { Silence } from '../session/silence.ts'
import type { Stream } from '../session/stream.ts'
import { serversOf } from './servers.ts'

/** A watch that a feed serves. */
export interface Fed {
  readonly prefix: string
  /** Deliver changes after this revision. */
  readonly after: number
  /** The cluster that issued the revision `after`, if known. */
  cluster: string | undefined
  /** See `WatchBegin` in store.proto. */
  readonly exact?: boolean
  readonly previous?: boolean
  received(part: WatchBatch): void
  /** Called when all changes up to `revision` are known to have been received. */
  progressed(revision: number): void
  /** Called when the stream is interrupted. The remaining parts of an incomplete batch will not arrive. */
  interrupted(): void
  /** Called when the watch cannot be served. The implementation must remove the watch from the feed. */
  end(error: DecreeError): void
}

/** Status notifications from a feed. */
export interface FeedEvents {
  /** Called when a server fails to serve the watches. The feed then tries other servers. */
  lost(error: DecreeError): void
  /** Called when a server has started serving the watches and sent its first response. */
  served(): void
}

interface Begun {
  readonly fed: Fed
  /**
   * The sequence number of the response that completed the watch's last batch. It is Infinity before the first batch
   * and while a batch is incomplete.
   */
  idleSince: number
  /** How many times the watch has been rejected since its last batch. */
  refusals: number
}

export type Feed = ReturnType<typeof openFeed>

/**
 * Multiplexes watches over one call to one server. If the call ends or goes silent, the feed fails over to another
 * server, and each watch resumes after the last revision it received. No call is open while there are no watches.
 */
export function openFeed(connection: Pick<Connection, 'routes' | 'renewed'>, events?: FeedEvents) {
  const servers = serversOf(connection)
  /** The routes used by the current or last call. The connection may have replaced them since. */
  let { routes } = connection
  /** The watches by id. */
  const all = new Map<number, Begun>()
  let lastId = 0
  /** Ids of watches to start on the server. */
  const begins = new Set<number>()
  /** Ids of watches to cancel on the server. */
  let ends: number[] = []
  let isFlushDue = false
  let line: Line<WatchRequest> | undefined
  let isServed = false
  /** How many times the feed as a whole has been rejected since it was last served. */
  const together = { refusals: 0 }
  /** The number of responses received, across all streams. */
  let responses = 0
  /** The latest revision reported in a response, and the number of that response. */
  let progress = { revision: 0, response: 0 }
  /** Callbacks for the in-flight progress request, and for the next one. */
  let asked: ((revision: number) => void)[] = []
  const toAsk: typeof asked = []
  let failures = 0
  /** The cluster id that a server reported most recently. */
  let latestCluster: string | undefined
  /** The timer for trying the next server, or for the next check of the current one. */
  let timer: NodeJS.Timeout | undefined

  const flushSoon = (): void => {
    if (isFlushDue) return
    isFlushDue = true
    // Watches that begin and end in one turn of the event loop share a request.
    process.nextTick(() => {
      isFlushDue = false
      if (line !== undefined) write(line)
      else if (timer === undefined && all.size > 0) open()
    })
  }

  const write = (to: Line<WatchRequest>): void => {
    const begin = [...begins].flatMap((id): readonly WatchBegin[] => {
      const begun = all.get(id)
      if (begun === undefined) return []
      const { prefix, after, cluster, exact, previous } = begun.fed
      return [{ id, prefix, after, cluster, ...(exact && { exact }), ...(previous && { previous }) }]
    })
    for (let from = 0; from < begin.length || ends.length > 0; from += BEGINS_MAX) {
      to.write({ begin: begin.slice(from, from + BEGINS_MAX), end: ends })
      ends = []
    }
    begins.clear()
    if (asked.length > 0 || toAsk.length === 0) return
    asked = toAsk.splice(0)
    to.write({ begin: [], end: [], progress: true })
  }

  const open = (): void => {
    routes = connection.routes
    const server = servers.next()
    const opened = server.channel.watch({
      received: (response) => {
        if (opened === line) received(response)
      },
      ended: (ending) => {
        if (opened === line) lost(server, ending)
      },
    })
    line = opened
    isServed = false
    write(opened)
    lookAfter(server, new Silence())
  }

  /**
   * Returns the bytes received from the node that serves the watches. Behind a proxy, only the watch stream counts,
   * because other data on the connection may come from another node.
   */
  const arrivedFrom = (server: Stream): number => line?.proxiedBytes?.() ?? server.arrivedBytes

  /** Abandons the server once it has been silent for too long. A stall of this process counts as only one interval. */
  const lookAfter = (server: Stream, silence: Silence): void => {
    const before = { responses, ownBytes: arrivedFrom(server), allBytes: server.arrivedBytes }
    timer = setTimeout(() => {
      const ownBytes = arrivedFrom(server) - before.ownBytes
      if (responses > before.responses || ownBytes >= LIMITS.watchPartBytes) return lookAfter(server, new Silence())
      silence.add(LIMITS.watchLookMs, server.arrivedBytes - before.allBytes - ownBytes)
      if (silence.ms < LIMITS.watchSilentMs) return lookAfter(server, silence)
      const message = `${server.address} has sent no changes or heartbeats for ${LIMITS.watchSilentMs / 1_000} s`
      lost(server, { error: new DecreeError('unreachable', message), fatal: false, arrived: true })
    }, LIMITS.watchLookMs)
  }

  const received = ({ batches, revision, cluster }: WatchResponse): void => {
    responses += 1
    latestCluster = cluster ?? latestCluster
    if (!isServed && (batches.length > 0 || revision > 0)) {
      isServed = true
      failures = 0
      together.refusals = 0
      servers.served()
      events?.served()
    }
    for (const part of batches) {
      // Copy the values, so that one that stays in a backlog for long does not keep the whole response in memory.
      for (const change of part.changes) {
        change.value &&= unshared(change.value)
        if (change.previous?.value !== undefined) change.previous.value = unshared(change.previous.value)
      }
      for (const id of [part.watch, ...part.also]) deliver(id, part)
    }
    if (revision === 0) return
    progress = { revision, response: responses }
    if (batches.length > 0) return
    for (const report of asked.splice(0)) report(revision)
    if (toAsk.length > 0) flushSoon()
  }

  const deliver = (id: number, part: WatchBatch): void => {
    const begun = all.get(id)
    // The watch may have been cancelled while this part was in flight.
    if (begun === undefined) return
    if (part.refused !== '') {
      return refused(new DecreeError('not_allowed', part.refused), begun, (error) => begun.fed.end(error))
    }
    credit(begun)
    begun.refusals = 0
    begun.idleSince = part.more ? Number.POSITIVE_INFINITY : responses
    // Until the batch is complete, the watch's revision still belongs to the previous cluster.
    if (!part.more) begun.fed.cluster = latestCluster
    begun.fed.received(part)
  }

  /** Notifies the watch of progress since its last batch. This is done on demand rather than for every response. */
  const credit = ({ fed, idleSince }: Begun): void => {
    if (progress.response >= idleSince) fed.progressed(progress.revision)
  }

  const lost = (server: Stream, ending: Ending): void => {
    interrupt()
    events?.lost(ending.error)
    const refusal = servers.lost(server, ending)
    if (refusal !== undefined) {
      return refused(refusal, together, (error) => {
        for (const { fed } of [...all.values()]) fed.end(error)
      })
    }
    const boundMs = Math.min(LIMITS.retryFirstMs * 2 ** Math.min(failures++, 10), LIMITS.watchRetryLastMs)
    timer = setTimeout(open, boundMs * (0.5 + Math.random() / 2))
  }

  /** Closes the call. All watches resume on the next call. */
  const interrupt = (): void => {
    for (const [id, begun] of all) {
      credit(begun)
      begun.fed.interrupted()
      begins.add(id)
      begun.idleSince = Number.POSITIVE_INFINITY
    }
    hangUp()
  }

  /**
   * Calls `end`, unless the rejection was caused by an access token that has since been replaced, in which case the
   * watches resume.
   */
  const refused = (refusal: DecreeError, about: { refusals: number }, end: (error: DecreeError) => void): void => {
    if (connection.renewed === undefined || refusal.code !== 'not_allowed') return end(refusal)
    about.refusals += 1
    if (about.refusals > RENEWALS_MAX) return end(refusal)
    connection.renewed(routes, refusal).then(
      () => {
        interrupt()
        flushSoon()
      },
      (error: unknown) => end(DecreeError.from(error)),
    )
  }

  const hangUp = (): void => {
    clearTimeout(timer)
    timer = undefined
    ends = []
    toAsk.unshift(...asked.splice(0))
    const last = line
    line = undefined
    last?.cancel()
  }

  return {
    /**
     * The latest revision that a server has reported for all watches that have received their first batch, or 0 if none
     * yet.
     */
    get revision(): number {
      return progress.revision
    },

    get isFull(): boolean {
      return all.size >= LIMITS.watchesMax
    },

    /** Asks the server for its revision. If too many such requests are queued, `report` is never called. */
    requestProgress(report: (revision: number) => void): void {
      if (toAsk.length < LIMITS.watchesMax) toAsk.push(report)
      flushSoon()
    },

    /** Notifies the watch of its progress immediately. */
    credit(id: number): void {
      const begun = all.get(id)
      if (begun !== undefined) credit(begun)
    },

    /** Starts serving the watch. Returns an id for removing it. */
    add(fed: Fed): number {
      lastId += 1
      all.set(lastId, { fed, idleSince: Number.POSITIVE_INFINITY, refusals: 0 })
      begins.add(lastId)
      flushSoon()
      return lastId
    },

    remove(id: number): void {
      const begun = all.get(id)
      if (begun === undefined) return
      credit(begun)
      all.delete(id)
      const isOnServer = !begins.delete(id)
      if (all.size === 0) return hangUp()
      if (!isOnServer) return
      ends.push(id)
      flushSoon()
    },
  }
}

/**
 * The maximum number of watches started per request. A prefix can be up to 1 KiB, so this keeps the request under 1
 * MiB.
 */
const BEGINS_MAX = 800
