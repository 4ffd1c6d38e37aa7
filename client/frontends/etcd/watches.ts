import type { KeyChange } from '../../../proto/gen/decree/v1/store.ts'
import {
  type Event,
  WatchCreateRequest_FilterType as Filter,
  Event_EventType as Kind,
  type WatchCreateRequest,
  type WatchDefinition,
  type WatchRequest,
  type WatchResponse,
} from '../../../proto/gen/etcd.ts'
import type { WholeBatch } from '../../watch/parts.ts'
import type { Watching } from '../../watch/watching.ts'
import type { PooledSession } from '../shared/session-pool.ts'
import { type Call, headerAt, type Send, type Serving, withSession } from './call.ts'
import { keyValue } from './entries.ts'
import { etcdError } from './errors.ts'
import { bytesOf } from './keys.ts'
import { isIn, type KeyRange, prefixOf, rangeOf } from './ranges.ts'

/** As often as etcd does it by default, in ms. */
const PROGRESS_MS = 600_000

interface Served {
  readonly watching: Watching
  readonly range: KeyRange
  /** All events up to this revision have been sent. */
  sent: number
  /** Whether everything that has arrived was sent. */
  isIdle: boolean
}

export const watches = {
  watch: (call, requests, send) =>
    withSession({ ...call, timeoutMs: Number.POSITIVE_INFINITY }, ({ watches }) =>
      serveAll(call, watches, requests, send),
    ),
} satisfies Serving<typeof WatchDefinition>

/** Serves all watches of a stream, until the client goes away. */
async function serveAll(
  { signal, token }: Call,
  watches: PooledSession['watches'],
  requests: AsyncIterable<WatchRequest>,
  send: Send<WatchResponse>,
): Promise<void> {
  const all = new Map<bigint, Served>()
  let next = 0n
  let timer: NodeJS.Timeout | undefined

  const freeId = (): bigint => {
    while (all.has(next)) next += 1n
    return next++
  }

  const tellProgress = (): void => {
    const revisions = [...all.values()].map(({ watching, sent, isIdle }) => (isIdle ? watching.after : sent))
    if (revisions.length > 0) void send(response(ALL, Math.min(...revisions)))
  }

  const begin = async (id: bigint, request: WatchCreateRequest): Promise<Served> => {
    const { startRevision, progressNotify } = request
    if (all.has(id)) throw new Error(`there is a watch ${id} already`)
    const range = rangeOf(request.key, request.rangeEnd)
    // Not from the watch itself: it must begin behind everything that its client can have seen.
    const now = await watches.now(signal)
    const after = startRevision > 0n ? Number(startRevision) - 1 : now
    const watching = watches.begin(prefixOf(range), { after: Promise.resolve(after), showsFirst: false, signal })
    const served: Served = { watching, range, sent: after, isIdle: false }
    all.set(id, served)
    if (progressNotify) timer ??= setInterval(tellProgress, PROGRESS_MS).unref()
    await send({ ...response(id, now), created: true })
    return served
  }

  const tell = async (id: bigint, request: WatchCreateRequest, served: Served): Promise<void> => {
    const { watching, range } = served
    try {
      for (;;) {
        served.isIdle = true
        const batch = await watching.next()
        served.isIdle = false
        if (batch === undefined) break
        const { revision } = batch
        // The client must read everything anew, as if the revisions that it lacks were compacted.
        if (batch.reset && served.sent > 0) {
          watching.end()
          return await send({ ...response(id, revision), canceled: true, compactRevision: BigInt(revision) })
        }
        const events = eventsOf(batch, range, served.sent).filter(({ type }) => !isFiltered(request, type))
        served.sent = revision
        if (events.length > 0) await send({ ...response(id, revision), events })
      }
      await send({ ...response(id, served.sent), canceled: true })
    } finally {
      watching.end()
      all.delete(id)
    }
  }

  /** Never rejects: the client learns of an error. */
  const serve = async (id: bigint, request: WatchCreateRequest): Promise<void> => {
    let served: Served | undefined
    try {
      served = await begin(id, request)
      await tell(id, request, served)
    } catch (error) {
      if (signal.aborted) return
      const { message } = etcdError(error, token)
      await send({ ...response(id, 0), created: served === undefined, canceled: true, cancelReason: message })
    }
  }

  try {
    for await (const { requestUnion: request } of requests) {
      if (request?.$case === 'createRequest') void serve(request.value.watchId || freeId(), request.value)
      else if (request?.$case === 'cancelRequest') all.get(request.value.watchId)?.watching.end()
      else if (request?.$case === 'progressRequest') tellProgress()
    }
  } finally {
    clearInterval(timer)
    for (const { watching } of all.values()) watching.end()
  }
}

/** The id in responses that concern all watches of a stream. */
const ALL = -1n

function response(watchId: bigint, revision: number): WatchResponse {
  return {
    header: headerAt(revision),
    watchId,
    created: false,
    canceled: false,
    compactRevision: 0n,
    cancelReason: '',
    fragment: false,
    events: [],
  }
}

function isFiltered({ filters }: WatchCreateRequest, kind: Kind): boolean {
  return filters.includes(kind === Kind.PUT ? Filter.NOPUT : Filter.NODELETE)
}

/** The events of a batch, in the order of their revisions. `sent`: the revision up to which the client knows the keys. */
function eventsOf({ changes, merged }: WholeBatch, range: KeyRange, sent: number): readonly Event[] {
  return changes
    .filter(({ key }) => isIn(range, key))
    .sort((one, other) => one.revision - other.revision)
    .flatMap((change) => {
      if (change.value === undefined) return [deletion(change)]
      const put: Event = { type: Kind.PUT, kv: keyValue(change.key, change), prevKv: undefined }
      // Somebody may wait for the end of the key as it was.
      return merged && isNewSince(change, sent) ? [deletion(change), put] : [put]
    })
}

function isNewSince({ created, version, revision }: KeyChange, sent: number): boolean {
  return sent > 0 && (created || (version === 0 ? revision : 0)) > sent
}

function deletion({ key, revision }: KeyChange): Event {
  const nothing = { createRevision: 0n, version: 0n, value: Buffer.alloc(0), lease: 0n }
  return { type: Kind.DELETE, kv: { ...nothing, key: bytesOf(key), modRevision: BigInt(revision) }, prevKv: undefined }
}
