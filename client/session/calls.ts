import type { SessionCall } from './call.ts'

/** The capacity of a chunk, in calls. */
const CALLS_PER_CHUNK = 1_024

interface Chunk {
  readonly calls: (SessionCall | undefined)[]
  /** The number of calls currently in the chunk. */
  size: number
  /** All slots of `calls` before this index are empty. */
  from: number
}

/**
 * Tracks all unsettled calls and assigns their sequence numbers.
 *
 * A call should hold its number as briefly as possible, because the cluster must keep the results of all later calls in
 * the meantime. We therefore do not assign a number until the call is sent. A call that has to wait for a retry
 * releases its number, unless an earlier attempt may have taken effect.
 *
 * Calls mostly settle in order, so we keep them in arrays. One `Map` entry per call would cause frequent rehashing and
 * more garbage collection.
 */
export class Calls implements Iterable<SessionCall> {
  readonly #chunks = new Map<number, Chunk>()
  #numbered = 0
  #nextNumber = 1
  /** Calls that are waiting to be sent and have no sequence number. */
  readonly #waiting = new Set<SessionCall>()

  get size(): number {
    return this.#numbered + this.#waiting.size
  }

  /** Every call with a sequence number lower than this has settled. */
  get settledBelow(): number {
    for (const chunk of this.#chunks.values()) {
      for (; chunk.from < chunk.calls.length; chunk.from++) {
        const call = chunk.calls[chunk.from]
        if (call !== undefined) return call.number
      }
    }
    return this.#nextNumber
  }

  get(number: number): SessionCall | undefined {
    return this.#chunkOf(number)?.calls[number % CALLS_PER_CHUNK]
  }

  has(call: SessionCall): boolean {
    return call.number === 0 ? this.#waiting.has(call) : this.get(call.number) === call
  }

  /** Assigns the next sequence number to the call, unless it already has one. */
  assignNumber(call: SessionCall): void {
    if (call.number !== 0) return
    this.#waiting.delete(call)
    call.number = this.#nextNumber++
    const place = call.number % CALLS_PER_CHUNK
    let chunk = this.#chunkOf(call.number)
    if (chunk === undefined) {
      chunk = { calls: [], size: 0, from: place }
      this.#chunks.set(chunkIndexOf(call.number), chunk)
    }
    while (chunk.calls.length < place) chunk.calls.push(undefined)
    chunk.calls[place] = call
    chunk.size += 1
    this.#numbered += 1
  }

  /** Adds a call that has not been sent yet. */
  addUnsent(call: SessionCall): void {
    this.#waiting.add(call)
  }

  /** Clears the call's sequence number and moves the call to the waiting set. The number is never reused. */
  wait(call: SessionCall): void {
    if (!this.#remove(call)) return
    call.number = 0
    this.#waiting.add(call)
  }

  /** Replaces `one` with `other`, which inherits its sequence number. */
  replace(one: SessionCall, other: SessionCall): void {
    const chunk = this.#chunkOf(one.number)
    const place = one.number % CALLS_PER_CHUNK
    if (chunk?.calls[place] !== one) return
    other.number = one.number
    // Overwrite the slot in place. Removing and re-adding the call could move its chunk to the end of `#chunks`, which
    // must stay sorted by sequence number.
    chunk.calls[place] = other
  }

  /** Removes a call. Returns false if it was not found. */
  delete(call: SessionCall): boolean {
    return call.number === 0 ? this.#waiting.delete(call) : this.#remove(call)
  }

  /** Iterates over a snapshot of the calls, skipping any that are removed during the iteration. */
  *[Symbol.iterator](): IterableIterator<SessionCall> {
    const waiting = [...this.#waiting]
    for (const { calls, from } of [...this.#chunks.values()]) {
      for (const call of calls.slice(from)) if (call !== undefined && this.has(call)) yield call
    }
    for (const call of waiting) if (this.has(call)) yield call
  }

  #remove(call: SessionCall): boolean {
    const chunk = this.#chunkOf(call.number)
    const place = call.number % CALLS_PER_CHUNK
    if (chunk?.calls[place] !== call) return false
    chunk.calls[place] = undefined
    chunk.size -= 1
    this.#numbered -= 1
    // Keep an empty chunk if the next call will use it. Otherwise, sequential calls would each allocate a new chunk.
    const index = chunkIndexOf(call.number)
    if (chunk.size === 0 && index !== chunkIndexOf(this.#nextNumber)) this.#chunks.delete(index)
    return true
  }

  #chunkOf(number: number): Chunk | undefined {
    return this.#chunks.get(chunkIndexOf(number))
  }
}

function chunkIndexOf(number: number): number {
  return Math.floor(number / CALLS_PER_CHUNK)
}
