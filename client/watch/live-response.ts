import { checkOptions, invalid } from '../arguments.ts'
import { toJsonValue } from '../program/result.ts'
import { onAbort } from '../session/cancellation.ts'
import type { LiveOptions } from './live-query.ts'

export interface LiveResponseOptions {
  /** Closes the stream. Abort it when the application shuts down, because an HTTP server waits for open responses. */
  readonly signal?: AbortSignal | undefined
  /** Receives the error of a failed query, which is not sent to the browser. By default, it becomes a process warning. */
  readonly onError?: ((error: unknown) => void) | undefined
}

/** Starts a live query, and must pass `options` to it. */
type Subscribe = (options: LiveOptions) => AsyncIterable<unknown>

/** Well below the idle timeouts of common servers and proxies, which start at ten seconds. */
const HEARTBEAT_MS = 5_000

const HEADERS = {
  'content-type': 'text/event-stream',
  // Compression and nginx's buffering would both delay the events.
  'cache-control': 'no-store, no-transform',
  'x-accel-buffering': 'no',
}

/**
 * Streams a live query as server-sent events. Each result is a `message` event with JSON data. A `status` event has the
 * data `current` or `stale`, and is repeated every five seconds as a heartbeat.
 *
 * The query starts when the body is read, and stops when the body is cancelled. A slow reader skips results. If the
 * query fails, the stream closes. Throws `invalid_argument` if an argument has the wrong type.
 *
 * @example liveResponse((options) => bankLive(db).total({}, options), { signal })
 */
export function liveResponse(subscribe: Subscribe, options: LiveResponseOptions = {}): Response {
  checkOptions(options, { signal: true, onError: true })
  const { signal, onError = (error) => process.emitWarning(`a live query failed: ${error}`, 'DecreeWarning') } = options
  if (typeof subscribe !== 'function') throw invalid('liveResponse takes a function that starts a live query')
  if (typeof onError !== 'function') throw invalid('onError must be a function')
  // A page that retries over a persistent connection would otherwise keep a stopping server alive.
  if (signal?.aborted) return new Response(null, { status: 503, headers: { connection: 'close' } })

  const stop = new AbortController()
  const events = eventsOf(subscribe, stop, signal)
  let isCancelled = false
  const body = new ReadableStream<Uint8Array>(
    {
      async pull(stream) {
        const step = await events.next().catch((error) => void onError(error))
        if (isCancelled) return
        if (step?.done === false) stream.enqueue(new TextEncoder().encode(step.value))
        else stream.close()
      },
      async cancel() {
        isCancelled = true
        stop.abort()
        await events.return()
      },
    },
    // Without a queue, a body that is never read, as for a HEAD request, opens no subscription.
    { highWaterMark: 0 },
  )
  return new Response(body, { headers: HEADERS })
}

async function* eventsOf(subscribe: Subscribe, stop: AbortController, signal?: AbortSignal) {
  // Many servers send the headers only with the first chunk.
  yield ':\n\n'
  if (signal?.aborted) return
  let status = 'stale'
  let isStatusDue = false
  let hasResult = false
  let wake = (): void => {}
  const sendStatus = (): void => {
    isStatusDue = true
    wake()
  }
  const onStatus = (latest: string): void => {
    status = latest
    if (hasResult) sendStatus()
  }
  const heartbeat = setInterval(sendStatus, HEARTBEAT_MS)
  const forget = signal && onAbort(signal, () => stop.abort())
  onAbort(stop.signal, () => {
    clearInterval(heartbeat)
    forget?.()
    wake()
  })
  let results: AsyncIterator<unknown> | undefined
  try {
    results = subscribe({ signal: stop.signal, onStatus })[Symbol.asyncIterator]()
    while (!stop.signal.aborted) {
      const next = results.next()
      let isSettled = false
      const onSettled = (): void => {
        isSettled = true
        wake()
      }
      next.then(onSettled, onSettled)
      while (!isSettled) {
        if (isStatusDue) {
          isStatusDue = false
          // A page that has reconnected still shows its old result.
          yield `event: status\ndata: ${hasResult ? status : 'stale'}\n\n`
        } else await new Promise<void>((resolve) => (wake = resolve))
        if (stop.signal.aborted) return
      }
      const { done, value } = await next
      if (done) return
      yield `data: ${JSON.stringify(value ?? null, replaceNonJson)}\n\n`
      isStatusDue ||= !hasResult && status === 'current'
      hasResult = true
    }
  } finally {
    stop.abort()
    // An application's generator may be in the middle of other work, which must not delay the end of the stream.
    results?.return?.().catch(() => {})
  }
}

function replaceNonJson(this: Record<string, unknown>, key: string, value: unknown): unknown {
  return typeof value === 'bigint' || this[key] instanceof Uint8Array ? toJsonValue(this[key]) : value
}
