interface Share {
  count: number
  bytes: number
}

/**
 * Limits the number and total size of waiting requests. For fairness, a session may use only half of the capacity left
 * by other sessions. For example, if the limit is 100 requests and other sessions have queued 40, a session may queue
 * 30.
 */
export class QueueCapacity {
  readonly #countMax: number
  readonly #bytesMax: number
  readonly #shares = new Map<string, Share>()
  #count = 0
  #bytes = 0

  constructor(countMax: number, bytesMax: number) {
    this.#countMax = countMax
    this.#bytesMax = bytesMax
  }

  get isUnused(): boolean {
    return this.#count === 0
  }

  /**
   * Reserves space for a request, or returns false if there is not enough. A single request may exceed the byte limit
   * if no other request is waiting. The limits are multiplied by `factor`; see `WorkQueue.headroom`.
   */
  tryReserve(session: string, bytes: number, factor = 1): boolean {
    const own = this.#shares.get(session)
    if (this.#count + (own?.count ?? 0) >= this.#countMax * factor) return false
    if (this.#count > 0 && this.#bytes + (own?.bytes ?? 0) + bytes > this.#bytesMax * factor) return false
    this.reserve(session, bytes)
    return true
  }

  /** Reserves space for a request that is being requeued. Unlike `tryReserve`, this does not check the limits. */
  reserve(session: string, bytes: number): void {
    this.#count += 1
    this.#bytes += bytes
    const own = this.#shares.get(session)
    if (own === undefined) this.#shares.set(session, { count: 1, bytes })
    else {
      own.count += 1
      own.bytes += bytes
    }
  }

  release(session: string, bytes: number): void {
    this.#count -= 1
    this.#bytes -= bytes
    const own = this.#shares.get(session)
    if (own === undefined) throw new Error(`a request of ${session} released queue space that it had not reserved`)
    own.count -= 1
    own.bytes -= bytes
    if (own.count === 0) this.#shares.delete(session)
  }
}
