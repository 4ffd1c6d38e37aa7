import type { ServerResponse } from 'node:http'
import { getHeapStatistics } from 'node:v8'
import type { FastifyReply } from 'fastify'
import { DecreeError } from '../../errors.ts'
import { onAbort } from '../../session/cancellation.ts'
import { overloaded } from '../shared/rejection.ts'
import { disconnectSignal } from './connections.ts'
import { COMMENT, type EventSource, type Holding, problemEvent } from './events.ts'
import type { HttpLimits } from './limits.ts'

const MEMORY_CHECK_MS = 50
/** Even a fast reader blocks its stream briefly. */
const STALLED_MS = 1_000
/** TLS keeps an encrypted copy of each write until the client has read it. */
const TLS_WRITE_BYTES = 32 * 1024

/** The open event streams of an HTTP port. Limits their number and their total memory. */
export class EventStreams {
  readonly #limits: HttpLimits
  readonly #countMax: number
  readonly #onLimit: (why: string) => void
  /** Oldest first. */
  readonly #open = new Set<EventStream>()
  #timer: NodeJS.Timeout | undefined

  constructor(limits: HttpLimits, countMax: number, onLimit: (why: string) => void) {
    this.#limits = limits
    this.#countMax = countMax
    this.#onLimit = onLimit
  }

  /** Sends events until the source finishes or the client disconnects. Throws only before the response has begun. */
  async serve(reply: FastifyReply, begin: () => EventSource): Promise<void> {
    if (this.#open.size >= this.#countMax) {
      const why = `${this.#countMax} event streams are open at this node`
      this.#onLimit(why)
      // An idle connection would take one of the places that are reserved for ordinary requests.
      reply.header('connection', 'close')
      throw overloaded(why)
    }
    const stream = new EventStream(reply, begin())
    this.#open.add(stream)
    if (this.#open.size === 1) this.#timer = setInterval(() => this.#limitMemory(), MEMORY_CHECK_MS).unref()
    try {
      await stream.run(this.#limits.heartbeatMs)
    } finally {
      this.#open.delete(stream)
      if (this.#open.size === 0) clearInterval(this.#timer)
    }
  }

  /**
   * Closes the streams that do not fit into the limit. Small streams are kept first, and stalled ones last. Otherwise
   * older streams have priority, so that clients that reconnect cannot keep a large listing from ever completing.
   */
  #limitMemory(): void {
    const { streamBytesMax } = this.#limits
    const thread = getHeapStatistics()
    if (thread.used_heap_size + thread.external_memory <= streamBytesMax) return
    const smallBytes = streamBytesMax / 2 / this.#open.size
    const ranked = [...this.#open].map((stream) => {
      const held = stream.held()
      const bytes = held.reduce((sum, [, size]) => sum + size, 0)
      return { stream, held, bytes, rank: bytes <= smallBytes ? 0 : stream.isStalled ? 2 : 1 }
    })
    const counted = new Map<unknown, number>()
    let leftBytes = streamBytesMax
    for (const { stream, held, bytes } of ranked.sort((a, b) => a.rank - b.rank)) {
      const added = held.filter(([owner, size]) => size > (counted.get(owner) ?? 0))
      const addedBytes = added.reduce((sum, [owner, size]) => sum + size - (counted.get(owner) ?? 0), 0)
      if (addedBytes <= leftBytes) {
        leftBytes -= addedBytes
        for (const [owner, size] of added) counted.set(owner, size)
        continue
      }
      const why = `the event streams of this node would exceed ${streamBytesMax} bytes of memory`
      this.#onLimit(why)
      stream.fail(bytes > streamBytesMax ? new DecreeError('limit_exceeded', why) : overloaded(why))
    }
  }
}

/** One response. It takes a chunk from its source only after the connection has accepted the previous one. */
class EventStream {
  readonly #reply: FastifyReply
  readonly #response: ServerResponse
  readonly #source: EventSource
  readonly #disconnected: AbortSignal
  #sending: Buffer | undefined
  #sendingSinceMs = 0
  #resume = (): void => {}

  constructor(reply: FastifyReply, source: EventSource) {
    this.#reply = reply
    this.#response = reply.raw.on('drain', () => this.#resume())
    this.#source = source
    this.#disconnected = disconnectSignal(reply)
  }

  get isBlocked(): boolean {
    return this.#sending !== undefined
  }

  get isStalled(): boolean {
    return this.isBlocked && performance.now() - this.#sendingSinceMs > STALLED_MS
  }

  held(): readonly Holding[] {
    return [[this.#sending, this.#sending?.length ?? 0], ...this.#source.held()]
  }

  fail(error: DecreeError): void {
    this.#source.stop(error)
    if (this.isBlocked) this.#response.req.socket.destroy()
  }

  async run(heartbeatMs: number): Promise<void> {
    const response = this.#response
    const forget = onAbort(this.#disconnected, () => this.#resume())
    const heartbeat = setInterval(() => response.headersSent && !this.isBlocked && response.write(COMMENT), heartbeatMs)
    try {
      while (await this.#sendNext()) heartbeat.refresh()
      response.end()
    } catch (error) {
      if (!response.headersSent) throw error
      response.end(problemEvent(error))
    } finally {
      clearInterval(heartbeat)
      forget()
      this.#source.stop()
    }
  }

  /** Returns false at the end. A variable in the caller's loop would keep the last chunk alive on an idle stream. */
  async #sendNext(): Promise<boolean> {
    const chunk = await this.#source.next()
    if (!this.#response.headersSent) this.#sendHeaders()
    if (chunk === undefined) return false
    const bytes = typeof chunk === 'string' ? Buffer.from(chunk) : chunk
    const step = 'encrypted' in this.#response.req.socket ? TLS_WRITE_BYTES : bytes.length
    this.#sending = bytes
    this.#sendingSinceMs = performance.now()
    for (let at = 0; at < bytes.length && !this.#disconnected.aborted; at += step) {
      if (this.#response.write(bytes.subarray(at, at + step))) continue
      await new Promise<void>((resolve) => {
        this.#resume = resolve
      })
    }
    this.#sending = undefined
    return !this.#disconnected.aborted
  }

  #sendHeaders(): void {
    // Tell proxies such as nginx not to buffer the response, because buffering would delay events.
    const reply = this.#reply.type('text/event-stream').header('x-accel-buffering', 'no').hijack()
    for (const [name, value = ''] of Object.entries(reply.getHeaders())) this.#response.setHeader(name, value)
    this.#response.writeHead(200)
  }
}
