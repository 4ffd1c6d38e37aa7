import { status } from '@grpc/grpc-js'
import type { ThreadCall } from '../../proto/wire/thread-call.ts'
import { type ApiHandler, submitTo } from './handler.ts'
import { Intake } from './intake.ts'
import type { LiveRunner } from './live.ts'
import type { StreamCall } from './response-stream.ts'
import { SessionStream } from './session.ts'
import { WatchCalls } from './watch.ts'

/** How often idle streams are checked for a restore that their clients do not know of. */
const ANNOUNCE_MS = 1_000

/** Tracks the request streams and watch streams that clients have open on a node. */
export type Streams = ReturnType<typeof serveStreams>

function forwardingRunner(handler: ApiHandler): LiveRunner {
  return { nowMs: () => handler.nowMs(), submit: (request, respond) => submitTo(handler, request, respond, true) }
}

/**
 * Serves clients' request streams and watch streams. Pass `intake` to share one request queue with the node's other
 * services.
 */
export function serveStreams(handler: ApiHandler, intake = new Intake(), runner = forwardingRunner(handler)) {
  const sessions = new Set<SessionStream>()
  const watches = new WatchCalls(handler.watches ?? null, runner, handler.gatekeeper ?? null, handler)
  handler.onMembership?.(() => {
    for (const session of sessions) session.sendMembers()
  })
  let timer: NodeJS.Timeout | undefined
  const announce = (): void => {
    for (const session of sessions) session.announceIfChanged()
    timer = sessions.size > 0 ? setTimeout(announce, ANNOUNCE_MS).unref() : undefined
  }
  return {
    accept: (method: ThreadCall['method'], call: StreamCall): void => {
      if (method === 'watch') return watches.accept(call)
      if (handler.stopping) {
        call.emit('error', { code: status.UNAVAILABLE, details: 'this node is stopping.' })
        return
      }
      const session = new SessionStream(call, handler, intake, () => sessions.delete(session))
      sessions.add(session)
      if (timer === undefined) announce()
    },
    /** Rejects new streams, and closes open ones once their requests are answered. Idempotent. */
    close: (): void => {
      for (const session of sessions) session.close()
      watches.close()
    },
    /** Number of open request streams. */
    countStreams: (): number => sessions.size,
  }
}
