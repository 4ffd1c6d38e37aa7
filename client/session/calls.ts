import type { SessionCall } from './call.ts'

/** The number of calls in a chunk. */
const CHUNK_CALLS = 1_024

interface Chunk {
  readonly calls: (SessionCall | undefined)[]
  /** How many calls the chunk holds. */
  size: number
  /** There is no call before this index. */
  from: number
}

/**
 * All unsettled calls. Calls that may have been executed have numbers. A call with no copy in flight waits without a
 * number, because the cluster retains the results for all numbers above the lowest one in use.
 *
 * Calls are stored in arrays indexed by number, since numbers are assigned and mostly settled in sequence. A map would
 * be rehashed every few hundred calls, and its old tables would keep settled calls alive through young-generation
 * garbage collections.
 */
export class Calls implements Iterable<SessionCall> {
  readonly #chunks = new Map<number, Chunk>()
  #numbered = 0
  #nextNumber = 1
  /** Calls without a number. */
  readonly #waiting = new Set<SessionCall>()

  get size(): number {
    return this.#numbered + this.#waiting.size
  }

  /** All numbers below this one are settled. */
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
    return this.#chunkOf(number)?.calls[number % CHUNK_CALLS]
  }

  has(call: SessionCall): boolean {
    return call.number === 0 ? this.#waiting.has(call) : this.get(call.number) === call
  }

  /** Assigns the next number to the call, if it has none. */
  number(call: SessionCall): void {
    if (call.number !== 0) return
    this.#waiting.delete(call)
    call.number = this.#nextNumber++
    const place = call.number % CHUNK_CALLS
    let chunk = this.#chunkOf(call.number)
    if (chunk === undefined) {
      chunk = { calls: [], size: 0, from: place }
      this.#chunks.set(indexOf(call.number), chunk)
    }
    while (chunk.calls.length < place) chunk.calls.push(undefined)
    chunk.calls[place] = call
    chunk.size += 1
    this.#numbered += 1
  }

  /** Adds a call that has not been sent yet. */
  enrol(call: SessionCall): void {
    this.#waiting.add(call)
  }

  /** Releases the call's number and moves the call to the waiting set. The number is never reused. */
  wait(call: SessionCall): void {
    if (!this.#remove(call)) return
    call.number = 0
    this.#waiting.add(call)
  }

  /** Replaces `one` with `other`, which inherits its number. */
  replace(one: SessionCall, other: SessionCall): void {
    const chunk = this.#chunkOf(one.number)
    const place = one.number % CHUNK_CALLS
    if (chunk?.calls[place] !== one) return
    other.number = one.number
    // Chunks must stay in the order of numbers, so the call is replaced in place.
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
    const place = call.number % CHUNK_CALLS
    if (chunk?.calls[place] !== call) return false
    chunk.calls[place] = undefined
    chunk.size -= 1
    this.#numbered -= 1
    // Keep an empty chunk if the next number belongs to it. Otherwise a client with few concurrent calls would allocate
    // a chunk per call.
    const index = indexOf(call.number)
    if (chunk.size === 0 && index !== indexOf(this.#nextNumber)) this.#chunks.delete(index)
    return true
  }

  #chunkOf(number: number): Chunk | undefined {
    return this.#chunks.get(indexOf(number))
  }
}

function indexOf(number: number): number {
  return Math.floor(number / CHUNK_CALLS)
}
