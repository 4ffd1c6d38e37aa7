import { Readable } from 'node:stream'
import type { FastifyReply } from 'fastify'
import { DecreeError } from '../../errors.ts'
import { batchJson, joinIntoChunks } from '../../json/response.ts'
import { LATE, repeatedlyWithin } from '../../session/deadline.ts'
import type { WholeBatch } from '../../watch/parts.ts'
import { problemOf } from './problem.ts'

/**
 * Streams `chunks` to the client as server-sent events. The next chunk is taken from `chunks` only after the client has
 * accepted the previous one.
 */
export function sendEvents(reply: FastifyReply, chunks: AsyncIterable<string>): FastifyReply {
  // Tell proxies such as nginx not to buffer the response, because buffering would delay events.
  reply.type('text/event-stream').header('x-accel-buffering', 'no')
  return reply.send(Readable.from(chunks, { objectMode: false }))
}

/** Formats an error as an event. The type `problem` ends a failed stream. */
export function problemEvent(error: unknown, type: 'problem' | 'stale' = 'problem'): string {
  return `event: ${type}\ndata: ${JSON.stringify(problemOf(error))}\n\n`
}

/**
 * An empty comment line in the server-sent events format. Clients ignore it, so it can be sent to flush the response
 * headers or to keep the connection alive.
 */
export const COMMENT = ':\n\n'

/** Resolves with the watch's next batch of changes, or with undefined once the watch has ended. */
type NextBatch = () => Promise<WholeBatch | undefined>

/**
 * Formats a watch as chunks of server-sent events. Each batch is read only after the client has accepted the previous
 * one. If the watch fails, the last event describes the error.
 *
 * After `heartbeatMs` of inactivity, yields `COMMENT`, so that proxies and the client do not consider the connection
 * dead.
 */
export async function* eventsOf(
  first: ReturnType<NextBatch>,
  next: NextBatch,
  heartbeatMs: number,
): AsyncGenerator<string> {
  yield COMMENT
  try {
    for (let pending = first, isFirst = true; ; pending = next(), isFirst = false) {
      const within = repeatedlyWithin(pending)
      let batch = await within(heartbeatMs)
      while (batch === LATE) {
        yield COMMENT
        batch = await within(heartbeatMs)
      }
      if (batch === undefined) return
      // If the first batch is empty, send only an `id` line. It fires no event in the client, but sets the revision
      // from which the client resumes after a disconnect.
      if (isFirst && batch.changes.length === 0 && !batch.reset) yield `id: ${batch.revision}\n\n`
      else yield* joinIntoChunks(eventOf(batch))
    }
  } catch (error) {
    if (error instanceof DecreeError && error.code === 'cancelled') return
    yield problemEvent(error)
  }
}

function* eventOf(batch: WholeBatch): Generator<string> {
  yield `id: ${batch.revision}\n`
  yield 'data: '
  yield* batchJson(batch)
  yield '\n\n'
}
