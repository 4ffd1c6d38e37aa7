import type {
  CompleteRestore,
  Epoch,
  Program,
  WatchBatch,
  WatchBegin,
  WatchRequest,
  WatchResponse,
} from '../../proto/gen/decree/v1/store.ts'
import { unshared } from '../../proto/wire/encode.ts'
import { epochAt } from '../../proto/wire/epochs.ts'
import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import type { Ending, FrameStream } from '../session/channel.ts'
import type { Connection } from '../session/connection.ts'
import { replacedEnding } from '../session/known-clusters.ts'
import { RENEWALS_MAX } from '../session/renewable-session.ts'
import { Silence } from '../session/silence.ts'
import type { Stream } from '../session/stream.ts'
import { lineageOf, splitLineage } from './position.ts'
import { createServerPicker } from './servers.ts'

/** The interface that a watch implements to receive changes from a feed (see `openFeed`). */
export interface FeedConsumer {
  readonly prefix: string
  /** Deliver changes after this revision. */
  readonly after: number
  /** The `Position.lineage` of the `after` revision. The feed keeps it current. */
  lineage: string | undefined
  /**
   * By default, the server may combine transactions when a watch lags. If this flag is set, transactions are delivered
   * one by one, provided that they are still in the server's history. See `WatchBegin` in store.proto.
   */
  readonly exact?: boolean
  readonly previous?: boolean
  /** Whether `progressed` is called after every response, instead of on demand. */
  readonly progress?: boolean | undefined
  /** Makes the watch a live query. */
  readonly program?: Program
  /** Returns an error if the part reports that the server has ended the watch. */
  rejectionIn?(part: WatchBatch): DecreeError | undefined
  received(part: WatchBatch): void
  /** Called when the server has confirmed that the watch is up to date as of `revision`. */
  progressed(revision: number): void
  /** Called when the stream is interrupted. The remaining parts of an incomplete batch will not arrive. */
  interrupted(reason: DecreeError): void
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

interface ActiveWatch {
  readonly consumer: FeedConsumer
  /**
   * The sequence number of the response that completed this watch's latest batch. Infinity while the watch is waiting
   * for its first batch or for the rest of a batch.
   */
  idleSince: number
  /** How many times the watch has been rejected since its last batch. */
  rejections: number
  /** Whether the current server has been asked to pause the watch. */
  isPaused: boolean
}

export type Feed = ReturnType<typeof openFeed>

/**
 * Creates a feed, which multiplexes watches over a single stream to one server. If the stream closes or goes silent,
 * the feed fails over to another server, and each watch resumes where it left off. The stream is open only while there
 * are watches.
 */
export function openFeed(connection: Pick<Connection, 'routes' | 'renewed'>, events?: FeedEvents) {
  const servers = createServerPicker(connection)
  /**
   * The value of `connection.routes` when we opened the latest stream. Renewing the access token replaces that object,
   * so comparing the two shows whether the stream used an old token.
   */
  let { routes } = connection
  /** All active watches, keyed by id. */
  const all = new Map<number, ActiveWatch>()
  /** The watches with `FeedConsumer.progress`. */
  const reporting = new Set<ActiveWatch>()
  let lastId = 0
  /** Ids of watches to start on the server. */
  const begins = new Set<number>()
  /** Ids of watches to cancel on the server. */
  let ends: number[] = []
  let isFlushDue = false
  let line: FrameStream<WatchRequest> | undefined
  let isServed = false
  /** Counts consecutive rejections of the whole stream, so that we do not renew the token forever. */
  const wholeStream = { rejections: 0 }
  /** The number of responses received, across all streams. */
  let responses = 0
  /** The latest revision reported by a server, and the sequence number of the response that contained it. */
  let progress = { revision: 0, response: 0 }
  /**
   * Callbacks that are waiting for the server's current revision. Those in `asked` wait for the progress request in
   * flight. Those in `toAsk` wait for the next request.
   */
  let asked: ((revision: number) => void)[] = []
  const toAsk: typeof asked = []
  let failures = 0
  /** The cluster id that the current stream's server has reported. */
  let latestCluster: string | undefined
  /** The epochs that the current stream's server has reported. */
  let latestEpochs: readonly Epoch[] = []
  /** While a stream is open, this timer schedules the next liveness check. Otherwise it schedules the reconnect. */
  let timer: NodeJS.Timeout | undefined

  const flushSoon = (): void => {
    if (isFlushDue) return
    isFlushDue = true
    // Defer the write, so that one request carries all the watches that are started or cancelled in this tick.
    process.nextTick(() => {
      isFlushDue = false
      if (line !== undefined) write(line)
      else if (timer === undefined && all.size > 0) open()
    })
  }

  const write = (to: FrameStream<WatchRequest>): void => {
    let begin: WatchBegin[] = []
    let bytes = 0
    const send = (): void => {
      if (begin.length + ends.length > 0) to.write({ begin, end: ends })
      begin = []
      ends = []
      bytes = 0
    }
    for (const id of begins) {
      const watch = all.get(id)
      if (watch === undefined) continue
      const { prefix, after, lineage, exact, previous, program } = watch.consumer
      const size = program === undefined ? 0 : programBytes(program)
      if (begin.length === WATCHES_PER_REQUEST_MAX || bytes + size > LIMITS.frameBytesMax) send()
      begin.push({
        id,
        prefix,
        after,
        ...splitLineage(lineage),
        ...(exact && { exact }),
        ...(previous && { previous }),
        program,
      })
      bytes += size
    }
    send()
    begins.clear()
    if (asked.length > 0 || toAsk.length === 0) return
    asked = toAsk.splice(0)
    to.write({ begin: [], end: [], progress: true })
  }

  const open = (): void => {
    routes = connection.routes
    const server = servers.next()
    let latestRestore: CompleteRestore | undefined
    const opened = server.channel.watch({
      received: (response) => {
        if (opened !== line) return
        latestRestore = response.latestRestore ?? latestRestore
        // Check every response, because another stream may have announced a restore since the previous one.
        if (routes.clusters.admit({ cluster: response.cluster ?? latestCluster, latestRestore })) received(response)
        else lost(server, replacedEnding(server.address, true))
      },
      ended: (ending) => {
        if (opened === line) lost(server, ending)
      },
    })
    line = opened
    latestCluster = undefined
    latestEpochs = []
    isServed = false
    write(opened)
    monitorServer(server, new Silence())
  }

  /**
   * Returns the number of bytes received from the node that serves the watches. Normally we count all streams on the
   * connection. Behind a proxy we count only the watch stream, because other streams may go to different nodes.
   */
  const arrivedFrom = (server: Stream): number => line?.proxiedBytes?.() ?? server.arrivedBytes

  /**
   * Fails over if the server stays silent for too long. We count timer intervals instead of reading the clock.
   * Otherwise a stall in this process would look like a silent server.
   */
  const monitorServer = (server: Stream, silence: Silence): void => {
    const before = { responses, ownBytes: arrivedFrom(server), allBytes: server.arrivedBytes }
    timer = setTimeout(() => {
      const ownBytes = arrivedFrom(server) - before.ownBytes
      if (responses > before.responses || ownBytes >= LIMITS.watchPartBytes) return monitorServer(server, new Silence())
      silence.add(LIMITS.watchLookMs, server.arrivedBytes - before.allBytes - ownBytes)
      if (silence.ms < LIMITS.watchSilentMs) return monitorServer(server, silence)
      const message = `${server.address} has sent no changes or heartbeats for ${LIMITS.watchSilentMs / 1_000} s`
      lost(server, { error: new DecreeError('unreachable', message), fatal: false, arrived: true })
    }, LIMITS.watchLookMs)
  }

  const received = ({ batches, revision, cluster, epochs }: WatchResponse): void => {
    responses += 1
    latestCluster = cluster ?? latestCluster
    latestEpochs = epochs?.epochs ?? latestEpochs
    if (!isServed && (batches.length > 0 || revision > 0)) {
      isServed = true
      failures = 0
      wholeStream.rejections = 0
      servers.served()
      events?.served()
    }
    for (const part of batches) {
      // Copy the values out of the response buffer. Otherwise a single unread value would keep the whole buffer in
      // memory.
      for (const change of part.changes) {
        change.value &&= unshared(change.value)
        if (change.previous?.value !== undefined) change.previous.value = unshared(change.previous.value)
      }
      for (const id of [part.watch, ...part.also]) deliver(id, part)
    }
    if (revision === 0) return
    progress = { revision, response: responses }
    for (const watch of reporting) credit(watch)
    if (batches.length > 0) return
    for (const report of asked.splice(0)) report(revision)
    if (toAsk.length > 0) flushSoon()
  }

  const deliver = (id: number, part: WatchBatch): void => {
    const watch = all.get(id)
    // The watch may have been cancelled while this part was in flight.
    if (watch === undefined) return
    const rejection =
      part.refused === '' ? watch.consumer.rejectionIn?.(part) : new DecreeError('not_allowed', part.refused)
    if (rejection !== undefined) return refused(rejection, watch, (error) => watch.consumer.end(error))
    credit(watch)
    watch.rejections = 0
    watch.idleSince = part.more ? Number.POSITIVE_INFINITY : responses
    // The watch's revision advances only at the end of a batch.
    if (!part.more) watch.consumer.lineage = lineageAt(part.revision)
    watch.consumer.received(part)
  }

  const lineageAt = (revision: number) => latestCluster && lineageOf(latestCluster, epochAt(latestEpochs, revision))

  /**
   * Advances a watch to the revision in the server's latest progress report. The watch must have been idle since the
   * report arrived. Otherwise we ignore the report, because advancing could skip undelivered changes.
   *
   * This function runs on demand, because updating every watch on every response would be slow.
   */
  const credit = ({ consumer, idleSince }: ActiveWatch): void => {
    if (progress.response < idleSince) return
    if (progress.revision > consumer.after) consumer.lineage = lineageAt(progress.revision)
    consumer.progressed(progress.revision)
  }

  const lost = (server: Stream, ending: Ending): void => {
    interrupt(ending.error)
    events?.lost(ending.error)
    const rejection = servers.lost(server, ending)
    if (rejection !== undefined) {
      return refused(rejection, wholeStream, (error) => {
        for (const { consumer } of [...all.values()]) consumer.end(error)
      })
    }
    const boundMs = Math.min(LIMITS.retryFirstMs * 2 ** Math.min(failures++, 10), LIMITS.watchRetryLastMs)
    timer = setTimeout(open, boundMs * (0.5 + Math.random() / 2))
  }

  /** Closes the stream and queues all watches to be resumed on the next stream. */
  const interrupt = (reason: DecreeError): void => {
    for (const [id, watch] of all) {
      credit(watch)
      watch.consumer.interrupted(reason)
      begins.add(id)
      watch.isPaused = false
      watch.idleSince = Number.POSITIVE_INFINITY
    }
    closeStream()
  }

  /**
   * Handles a rejected watch or stream by renewing the access token and reconnecting. Calls `end` if that is not
   * possible, or after too many rejections in a row.
   */
  const refused = (
    rejection: DecreeError,
    rejected: { rejections: number },
    end: (error: DecreeError) => void,
  ): void => {
    if (connection.renewed === undefined || rejection.code !== 'not_allowed') return end(rejection)
    rejected.rejections += 1
    if (rejected.rejections > RENEWALS_MAX) return end(rejection)
    const rejecting = line
    connection.renewed(routes, rejection).then(
      () => {
        // Many watches can wait for one renewal. If the stream has closed since, they are all queued for the next one.
        if (rejecting !== undefined && line !== rejecting) return
        interrupt(new DecreeError('unreachable', 'the stream is reconnecting with a new access token'))
        flushSoon()
      },
      (error: unknown) => end(DecreeError.from(error)),
    )
  }

  const closeStream = (): void => {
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
     * The latest revision reported by a server, or 0 if none has been reported. A watch that is still waiting for its
     * first batch may be behind this revision.
     */
    get revision(): number {
      return progress.revision
    },

    /** The cluster's latest epochs, as far as the current server has reported them. */
    get epochs(): readonly Epoch[] {
      return latestEpochs
    },

    get isFull(): boolean {
      return all.size >= LIMITS.watchesMax
    },

    /** Asks the server for its revision. If too many such requests are queued, `report` is never called. */
    requestProgress(report: (revision: number) => void): void {
      if (toAsk.length < LIMITS.watchesMax) toAsk.push(report)
      flushSoon()
    },

    /**
     * Advances the watch to the latest revision reported by the server. Does nothing if the watch is waiting for its
     * first batch or for the rest of a batch.
     */
    credit(id: number): void {
      const watch = all.get(id)
      if (watch !== undefined) credit(watch)
    },

    /** Starts serving the watch. Returns an id for removing it. */
    add(consumer: FeedConsumer): number {
      lastId += 1
      const watch = { consumer, idleSince: Number.POSITIVE_INFINITY, rejections: 0, isPaused: false }
      all.set(lastId, watch)
      if (consumer.progress) reporting.add(watch)
      begins.add(lastId)
      flushSoon()
      return lastId
    },

    /**
     * Asks the server to wait between the parts of a batch, or to continue. Parts in flight still arrive. An interruption
     * ends the pause.
     */
    setPaused(id: number, isPaused: boolean): void {
      const watch = all.get(id)
      if (watch === undefined || watch.isPaused === isPaused) return
      watch.isPaused = isPaused
      line?.write({ begin: [], end: [], ...(isPaused ? { pause: id } : { resume: id }) })
    },

    remove(id: number): void {
      const watch = all.get(id)
      if (watch === undefined) return
      credit(watch)
      all.delete(id)
      reporting.delete(watch)
      const isOnServer = !begins.delete(id)
      if (all.size === 0) return closeStream()
      if (!isOnServer) return
      ends.push(id)
      flushSoon()
    },
  }
}

/** An upper bound on a program's encoded size. */
export function programBytes({ text, parameters }: Program): number {
  let bytes = FIELDS_BYTES + Buffer.byteLength(text)
  for (const { name, value } of parameters) bytes += FIELDS_BYTES + name.length + (value?.length ?? 0)
  return bytes
}

const FIELDS_BYTES = 16

/** The maximum number of watches started per request. With prefixes of up to 1 KiB, a request stays under 1 MiB. */
const WATCHES_PER_REQUEST_MAX = 800
