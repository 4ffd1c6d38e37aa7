import { setTimeout as pause } from 'node:timers/promises'
import type { ClusterAccess } from '../../admin/fetch-status.ts'
import { topJson } from '../../admin/top/json.ts'
import { ClusterPoller } from '../../admin/top/poll.ts'
import { onAbort } from '../../session/cancellation.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { tokenOf } from './calls.ts'
import { disconnectSignal } from './connections.ts'
import { COMMENT, problemEvent } from './events.ts'
import type { Api, HttpContext } from './schema-types.ts'
import { responses } from './schemas.ts'

/** Adds the route that streams node activity once per second. */
export function addTopRoute(app: Api, sessions: SessionPool, { streams }: HttpContext): void {
  /** One poller per access token, shared by all clients that use that token. */
  const all = new Map<string, ReturnType<typeof createSharedPoller>>()
  const schema = {
    operationId: 'followTop',
    summary: 'Stream the activity of the nodes',
    description: 'Server-sent events, one per second. The data of each is a `Top`. An event `problem` ends the stream.',
    response: responses({
      200: { description: 'The events.', content: { 'text/event-stream': { schema: { $ref: 'Top#' } } } },
    }),
  }
  app.get('/v1/top', { schema, exposeHeadRoute: false }, async (request, reply) => {
    const token = tokenOf(request)
    const access = await sessions.accessOf(token)
    await streams.serve(reply, () => {
      // A poller is removed after its last client, so it must not be created before it has one.
      const follow = (signal: AbortSignal) => {
        const poller = all.get(token) ?? createSharedPoller(sessions, token, access, () => all.delete(token))
        all.set(token, poller)
        return poller(signal)
      }
      const events = eventsOf(follow, disconnectSignal(reply))
      return {
        next: async () => (await events.next()).value,
        held: () => [],
        stop: () => void events.return(undefined),
      }
    })
  })
}

async function* eventsOf(follow: ReturnType<typeof createSharedPoller>, signal: AbortSignal): AsyncGenerator<string> {
  yield COMMENT
  try {
    for await (const description of follow(signal)) yield `data: ${description}\n\n`
  } catch (error) {
    if (!signal.aborted) yield problemEvent(error)
  }
}

const POLL_INTERVAL_MS = 1_000
/**
 * The delay between losing a connection and polling again, in ms. If several nodes exit together, the delay lets one
 * poll cover them all.
 */
const EXIT_DEBOUNCE_MS = 50
/**
 * How long a poller and its latest result are kept after the last client disconnects, in ms. The console reconnects
 * every few seconds and can then reuse them.
 */
const POLLER_LINGER_MS = 3_000

/**
 * Creates a poller that is shared by all clients with the same access token. It polls the nodes every second, and also
 * whenever a node exits. A few seconds after the last client disconnects, the poller stops and calls `onEnd`.
 *
 * Returns a function that streams the results until its signal fires. That function throws a `DecreeError` when the
 * token is no longer valid.
 */
function createSharedPoller(sessions: SessionPool, token: string, access: ClusterAccess, onEnd: () => void) {
  const stop = new AbortController()
  const poll = new ClusterPoller({ ...access, signal: stop.signal })
  let clients = 0
  let askedMs = Number.NEGATIVE_INFINITY
  /** The result of the next poll, shared by all waiting clients. Null until a client asks for the next result. */
  let next: Promise<string> | null = null
  let latest: string | null = null
  let wasRejected = false
  let ending: NodeJS.Timeout | undefined

  const ask = async (): Promise<string> => {
    const waitMs = askedMs + POLL_INTERVAL_MS - performance.now()
    if (waitMs > 0) {
      await Promise.race([
        pause(waitMs, undefined, { signal: stop.signal }),
        poll.broken.then(() => pause(EXIT_DEBOUNCE_MS)),
      ])
    }
    askedMs = performance.now()
    await poll.round()
    // A node that rejects our token also shows up as unreachable, so make sure that the token is still valid.
    if (poll.nodes.some(({ server }) => !server.reached)) await sessions.admission.check(token)
    // This node may be the last to learn of a suspension.
    if (poll.nodes.some(({ server }) => !server.reached && server.isUnauthenticated) && !wasRejected) {
      wasRejected = true
      return ask()
    }
    wasRejected = false
    latest = topJson(poll.nodes, access.servers[0])
    return latest
  }

  return async function* (signal: AbortSignal): AsyncGenerator<string, void, undefined> {
    clients += 1
    try {
      if (latest !== null) yield latest
      while (!signal.aborted) {
        next ??= ask().finally(() => {
          next = null
        })
        const data = await unlessAborted(next, signal)
        if (data !== null) yield data
      }
    } finally {
      clients -= 1
      clearTimeout(ending)
      ending = setTimeout(() => {
        if (clients > 0) return
        stop.abort()
        onEnd()
      }, POLLER_LINGER_MS).unref()
    }
  }
}

/** Waits for the promise, or resolves with null if the signal fires first. */
function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T | null> {
  return new Promise((resolve, reject) => {
    const release = onAbort(signal, () => resolve(null))
    promise.then(resolve, reject).finally(release)
  })
}
