import { isRead, type Work } from '../scheduling/work-queue.ts'

/** Filling stops if reads have taken more than this share of the execution time since the previous batch. */
const READ_SHARE_MAX = 1 / 3

/**
 * Decides whether a batch waits for queued requests. A queue means that the CPU is the bottleneck. Each slot costs CPU
 * time on every node, so fewer and fuller slots serve the queue sooner.
 */
export class BatchFilling {
  readonly #msMax: number
  #untilMs = Number.NEGATIVE_INFINITY
  #totalMs = 0
  #readMs = 0

  constructor(msMax: number) {
    this.#msMax = msMax
  }

  /** Whether a batch of `batched` transactions should wait while `queued` requests are ready to run. */
  shouldWait(batched: number, queued: number, nowMs: number): boolean {
    // Leave about half of the requests in the queue, so that the leader has work while the batch is replicated.
    return queued > batched && nowMs < this.#untilMs && this.#readMs <= READ_SHARE_MAX * this.#totalMs
  }

  /** Call this after a request was executed. */
  charge(work: Work, tookMs: number): void {
    this.#totalMs += tookMs
    if (isRead(work)) this.#readMs += tookMs
  }

  /** Call this when a batch is sealed. */
  restart(nowMs: number): void {
    this.#untilMs = nowMs + this.#msMax
    this.#totalMs = 0
    this.#readMs = 0
  }
}
