import { Readable } from 'node:stream'
import type { FastifyReply } from 'fastify'
import { DecreeError } from '../../errors.ts'
import { batchJson, joinIntoChunks } from '../../json/answer.ts'
import { LATE, repeatedlyWithin } from '../../session/deadline.ts'
import type { WholeBatch } from '../../watch/parts.ts'
import { problemOf } from './problem.ts'

/** Responds with server-sent events. Each chunk is read only after the client has accepted the previous one. */
export function sendEvents(reply: FastifyReply, pieces: AsyncIterable<string>): FastifyReply {
  // Proxies such as nginx would otherwise buffer events.
  reply.type('text/event-stream').header('x-accel-buffering', 'no')
  return reply.send(Readable.from(pieces, { objectMode: false }))
}

/** The last event of a stream that fails. */
export function problemEvent(error: unknown): string {
  return `event: problem\ndata: ${JSON.stringify(problemOf(error))}\n\n`
}

/** An empty comment. It flushes the response headers, which would otherwise wait for the first data. */
export const COMMENT = ':\n\n'

/** Resolves with the next batch, or with undefined after the end. */
type NextBatch = () => Promise<WholeBatch | undefined>

/**
 * Formats a watch as chunks of server-sent events. Each batch is read only after the client has accepted the previous
 * one. A comment is sent after `heartbeatMs` of inactivity, so that proxies and the client do not consider the
 * connection dead. An error becomes the last event.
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
      // A bare id gives the client its start revision without firing an event. The client resumes there after a
      // disconnect.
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
