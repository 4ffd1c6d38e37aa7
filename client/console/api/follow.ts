import { fetchApi, Problem } from './ask.ts'

/**
 * How long an event stream stays open before it is closed and reopened, in ms. A browser allows only six connections
 * per host across all its windows, so streams that never closed could block all other requests forever.
 */
const STREAM_LIFETIME_MS = 4_000
/** The delay before the first reconnection attempt, in ms. It doubles with each attempt, up to `RETRY_DELAY_MS_MAX`. */
const RETRY_DELAY_MS = 500
const RETRY_DELAY_MS_MAX = 5_000

export interface FollowOptions {
  /** Returns the path for the next stream, which resumes where the previous one stopped. */
  readonly next: () => Promise<string>
  /** Called for each event. Must not throw. */
  readonly onEvent: (event: ServerEvent) => void
  /** Called each time a stream opens, including the periodic reconnects. */
  readonly onOpen?: () => void
  /** Called when the connection is lost, before reconnecting. `status` is 0 unless the node has sent an error. */
  readonly onLost: (why: string, status: number) => void
  readonly signal: AbortSignal
}

/**
 * Receives server-sent events until `signal` fires, pausing while the page is hidden. Throws a `Problem` if retrying
 * would not help.
 */
export async function follow({ next, onEvent, onOpen, onLost, signal }: FollowOptions): Promise<void> {
  let pauseMs = RETRY_DELAY_MS
  let lifetimeMs = STREAM_LIFETIME_MS
  for (;;) {
    await untilShown()
    if (signal.aborted) return
    const hidden = hiding.signal
    let isOpen = false
    let why = 'The node has shut down.'
    let status = 0
    try {
      const either = AbortSignal.any([signal, hidden])
      let hasEvent = false
      const handleEvent = (event: ServerEvent) => {
        if (event.type === 'problem') throw new Problem(JSON.parse(event.data))
        hasEvent = true
        lifetimeMs = STREAM_LIFETIME_MS
        pauseMs = RETRY_DELAY_MS
        onEvent(event)
      }
      const { body } = await fetchApi(await next(), { signal: either, headers: { accept: 'text/event-stream' } })
      isOpen = true
      onOpen?.()
      if (body !== null && (await receive(body, handleEvent, lifetimeMs))) {
        // If nothing arrived, we may have closed the stream too soon for a large first event. Allow twice as long next
        // time.
        if (!hasEvent) lifetimeMs *= 2
        continue
      }
    } catch (error) {
      if (signal.aborted) return
      if (hidden.aborted) continue
      if (error instanceof Problem) {
        // The token may expire or be revoked while the stream is open. Reconnecting prompts the user for a new one.
        const isOutdated = isOpen && error.status === 401
        if (error.status >= 400 && error.status < 500 && !isOutdated) throw error
        why = error.message
        status = error.status
      } else why = 'The connection to the node was lost.'
    }
    onLost(why, status)
    await new Promise((resolve) => setTimeout(resolve, pauseMs))
    pauseMs = Math.min(2 * pauseMs, RETRY_DELAY_MS_MAX)
  }
}

/** Fires when the page is hidden. */
let hiding = new AbortController()
document.addEventListener('visibilitychange', () => {
  if (document.hidden) hiding.abort()
  else hiding = new AbortController()
})

async function untilShown(): Promise<void> {
  while (document.hidden) {
    await new Promise((resolve) => document.addEventListener('visibilitychange', resolve, { once: true }))
  }
}

/** A server-sent event. Missing fields are empty strings. Nodes send the data on one line. */
export interface ServerEvent {
  readonly type: string
  readonly data: string
  readonly id: string
}

/**
 * Receives server-sent events until the stream closes or `lifetimeMs` elapses, and returns whether the time ran out.
 * The time limit never cuts off a partly received event. Throws if the connection breaks.
 *
 * The browser's `EventSource` is unsuitable because it cannot send the access token.
 */
async function receive(
  body: ReadableStream<BufferSource>,
  onEvent: (event: ServerEvent) => void,
  lifetimeMs: number,
): Promise<boolean> {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader()
  let rest = ''
  let isOver = false
  const endBetweenEvents = () => {
    if (isOver && rest === '') reader.cancel()
  }
  const timer = setTimeout(() => {
    isOver = true
    endBetweenEvents()
  }, lifetimeMs)
  try {
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      const parts = (rest + next.value).split('\n\n')
      rest = parts.pop() ?? ''
      for (const part of parts) {
        const event = parseEvent(part)
        if (event.data !== '' || event.id !== '') onEvent(event)
      }
      endBetweenEvents()
    }
    return isOver
  } finally {
    clearTimeout(timer)
  }
}

function parseEvent(text: string): ServerEvent {
  // `split` returns `[name, value, '']` for each line. The `Map` constructor ignores the third element.
  const fields = new Map(text.split('\n').map((line) => line.split(/: ?(.*)/s) as [string, string]))
  return { type: fields.get('event') ?? '', data: fields.get('data') ?? '', id: fields.get('id') ?? '' }
}
