import { Readable } from 'node:stream'
import type { FastifyReply } from 'fastify'
import { DecreeError } from '../../errors.ts'
import { batchJson, inPieces } from '../../json/answer.ts'
import { LATE, repeatedlyWithin } from '../../session/deadline.ts'
import type { WholeBatch } from '../../watch/parts.ts'
import { problemOf } from './problem.ts'

/** Responds with server-sent events. The next piece of text is taken when the client has taken the last one. */
export function sendEvents(reply: FastifyReply, pieces: AsyncIterable<string>): FastifyReply {
  // Proxies such as nginx would otherwise collect events.
  reply.type('text/event-stream').header('x-accel-buffering', 'no')
  return reply.send(Readable.from(pieces, { objectMode: false }))
}

/** The last event of a stream that fails. */
export function problemEvent(error: unknown): string {
  return `event: problem\ndata: ${JSON.stringify(problemOf(error))}\n\n`
}

/** Without any data, the headers of a response would wait, too. */
export const COMMENT = ':\n\n'

/** Resolves with the next batch, or with undefined after the end. */
type NextBatch = () => Promise<WholeBatch | undefined>

/**
 * Formats a watch as server-sent events, in pieces. The next batch is taken when the client has taken the last one. A comment is
 * sent when there was nothing to send for `heartbeatMs`, so that neither proxies nor the client take the connection for dead. An
 * error becomes the last event.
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
      // With the id alone, a client learns where its watch has begun, without an event. If the connection ends, it continues there.
      if (isFirst && batch.changes.length === 0 && !batch.reset) yield `id: ${batch.revision}\n\n`
      else yield* inPieces(eventOf(batch))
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
