import { setTimeout as pause } from 'node:timers/promises'
import type { ClusterAccess } from '../../admin/ask.ts'
import { topJson } from '../../admin/top/json.ts'
import { Poll } from '../../admin/top/poll.ts'
import { onAbort } from '../../session/cancellation.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { tokenOf } from './calls.ts'
import { goneSignal } from './connections.ts'
import { COMMENT, problemEvent, sendEvents } from './events.ts'
import type { Api } from './schema-types.ts'
import { responses } from './schemas.ts'

/** Adds the stream that tells each second what the nodes do. */
export function addTopRoute(app: Api, sessions: SessionPool): void {
  /** By access token. */
  const all = new Map<string, ReturnType<typeof shareTop>>()
  const schema = {
    operationId: 'followTop',
    summary: 'Follow what the nodes do',
    description: 'Server-sent events, one a second. The data of each is a `Top`. An event `problem` ends the stream.',
    response: responses({
      200: { description: 'The events.', content: { 'text/event-stream': { schema: { $ref: 'Top#' } } } },
    }),
  }
  app.get('/v1/top', { schema, exposeHeadRoute: false }, async (request, reply) => {
    const token = tokenOf(request)
    const access = await sessions.accessOf(token)
    const follow = all.get(token) ?? shareTop(sessions, token, access, () => all.delete(token))
    all.set(token, follow)
    return sendEvents(reply, eventsOf(follow, goneSignal(reply)))
  })
}

async function* eventsOf(follow: ReturnType<typeof shareTop>, signal: AbortSignal): AsyncGenerator<string> {
  yield COMMENT
  try {
    for await (const description of follow(signal)) yield `data: ${description}\n\n`
  } catch (error) {
    if (!signal.aborted) yield problemEvent(error)
  }
}

const EVERY_MS = 1_000
/** When a node has ended, others may end at the same moment, in ms. */
const TOGETHER_MS = 50
/** How long the last response is of use without clients, in ms. The console makes a new request every few seconds. */
const KEPT_MS = 3_000

/**
 * Asks the nodes each second what they do, and at once when one has ended. Does so once for all clients with the same access token.
 * It is over a few seconds after the last of them has gone, which `onEnd` is told. Returns a function that describes the nodes until
 * its signal fires. It throws a `DecreeError` when the token is not valid any more.
 */
function shareTop(sessions: SessionPool, token: string, access: ClusterAccess, onEnd: () => void) {
  const stop = new AbortController()
  const poll = new Poll({ ...access, signal: stop.signal })
  let clients = 0
  let askedMs = Number.NEGATIVE_INFINITY
  /** The description that the clients wait for; null: none of them is ready for it. */
  let next: Promise<string> | null = null
  let latest: string | null = null
  let ending: NodeJS.Timeout | undefined

  const ask = async (): Promise<string> => {
    const waitMs = askedMs + EVERY_MS - performance.now()
    if (waitMs > 0) {
      await Promise.race([
        pause(waitMs, undefined, { signal: stop.signal }),
        poll.broken.then(() => pause(TOGETHER_MS)),
      ])
    }
    askedMs = performance.now()
    await poll.round()
    // A node that refuses the token is not reached.
    if (poll.nodes.some(({ server }) => !server.reached)) await sessions.admission.check(token)
    latest = topJson(poll.nodes)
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
      }, KEPT_MS).unref()
    }
  }
}

/** Null if the signal fires before the promise is settled. */
function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T | null> {
  return new Promise((resolve, reject) => {
    const release = onAbort(signal, () => resolve(null))
    promise.then(resolve, reject).finally(release)
  })
}
