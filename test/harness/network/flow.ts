import type { Socket } from 'node:net'
import type { Condition } from './network.ts'

/** Maximum data buffered in a flow. Beyond this, the sender gets backpressure, as on any slow connection. */
const WAITING_BYTES_MAX = 256 * 1024
/** On a slow path, data is forwarded in chunks of this size. */
const SLOW_CHUNK_BYTES = 512
/**
 * How late a Node.js timer can fire, in ms. To keep simulated delays accurate, the timer is set to fire this much
 * early, and the rest of the delay is spent polling the clock.
 */
const TIMER_SLACK_MS = 1.5

/** One direction of a proxied connection. Simulated network faults never reorder its bytes. */
export class Flow {
  readonly #source: Socket
  readonly #sink: Socket
  #condition: Condition
  readonly #waiting: { readonly bytes: Buffer; dueMs: number }[] = []
  #waitingBytes = 0
  /** On a slow path, the time at which the previous chunk finishes transmitting. */
  #freeAtMs = 0
  #sinkIsFull = false
  /** Whether the source socket has emitted `end` or `close`. If it has emitted both, the value is `close`. */
  #sourceEnded: 'no' | 'end' | 'close' = 'no'
  #isFinished = false
  #timer: NodeJS.Timeout | undefined
  #immediate: NodeJS.Immediate | undefined

  constructor(source: Socket, sink: Socket, condition: Condition) {
    this.#source = source
    this.#sink = sink
    this.#condition = condition
    source.on('data', (bytes: Buffer) => this.#enqueue(bytes))
    source.on('end', () => {
      if (this.#sourceEnded === 'no') this.#sourceEnded = 'end'
      this.#pump()
    })
    source.on('close', () => {
      this.#sourceEnded = 'close'
      this.#pump()
    })
    sink.on('drain', () => {
      this.#sinkIsFull = false
      this.#pump()
    })
    sink.on('close', () => this.#finish())
    this.#pump()
  }

  set condition(condition: Condition) {
    this.#condition = condition
    this.#freeAtMs = 0
    const dueMs = condition.type === 'delayed' ? performance.now() + condition.delayMs : 0
    for (const piece of this.#waiting) piece.dueMs = Math.min(piece.dueMs, dueMs)
    this.#pump()
  }

  #enqueue(bytes: Buffer): void {
    const delayMs = this.#condition.type === 'delayed' ? this.#condition.delayMs : 0
    const dueMs = performance.now() + delayMs
    const size = this.#condition.type === 'slow' ? SLOW_CHUNK_BYTES : bytes.length
    for (let from = 0; from < bytes.length; from += size) {
      this.#waiting.push({ bytes: bytes.subarray(from, from + size), dueMs })
    }
    this.#waitingBytes += bytes.length
    this.#pump()
  }

  /** Forwards the data that is due, and resumes reading if the buffer has space. */
  #pump(): void {
    this.#cancelTimers()
    if (this.#isFinished) return
    if (this.#condition.type === 'cut') {
      this.#source.pause()
      return
    }
    for (let head = this.#waiting[0]; head !== undefined && !this.#sinkIsFull; head = this.#waiting[0]) {
      const waitMs = Math.max(head.dueMs, this.#freeAtMs) - performance.now()
      if (waitMs > 0) {
        if (waitMs > TIMER_SLACK_MS) this.#timer = setTimeout(() => this.#pump(), Math.floor(waitMs - TIMER_SLACK_MS))
        else this.#immediate = setImmediate(() => this.#pump())
        break
      }
      this.#forward(head.bytes)
    }
    if (this.#waiting.length === 0 && this.#sourceEnded !== 'no') this.#end()
    if (this.#waitingBytes > WAITING_BYTES_MAX || this.#sinkIsFull) this.#source.pause()
    else this.#source.resume()
  }

  #forward(bytes: Buffer): void {
    this.#waiting.shift()
    this.#waitingBytes -= bytes.length
    if (this.#condition.type === 'slow') {
      this.#freeAtMs = performance.now() + (bytes.length * 1_000) / this.#condition.bytesPerSecond
    }
    this.#sinkIsFull = !this.#sink.write(bytes)
  }

  #cancelTimers(): void {
    clearTimeout(this.#timer)
    clearImmediate(this.#immediate)
  }

  #end(): void {
    if (this.#sourceEnded === 'close') this.#sink.destroy()
    else if (!this.#sink.writableEnded) this.#sink.end()
  }

  #finish(): void {
    this.#isFinished = true
    this.#cancelTimers()
    this.#waiting.length = 0
  }
}
