import { Fifo } from '../../shared/fifo.ts'
import type { Request } from '../requests.ts'

// The scheduling policies that `WorkQueue` nests to decide which request runs next.

interface Item {
  readonly request: Request
}

/** A queue of requests with a scheduling policy. The methods are those of `Fifo`. */
export interface Lane<T extends Item> extends Pick<Fifo<T>, 'length' | 'push' | 'removeFirst' | 'putBack' | 'takeIf'> {
  /** Returns an upper bound on the number of queued requests that would run before `request`. */
  ahead(request: Request): number
}

export class FifoLane<T extends Item> extends Fifo<T> implements Lane<T> {
  ahead(): number {
    return this.length
  }
}

/** Gives each key a lane, and serves the lanes in turn, one request at a time. */
export class RoundRobin<T extends Item, Inner extends Lane<T> = Lane<T>> implements Lane<T> {
  readonly #keyOf: (request: Request) => string
  readonly #createLane: () => Inner
  readonly #lanes = new Map<string, Inner>()
  /**
   * The keys in round-robin order. The key that was just served stays at the front until the next `removeFirst`, even
   * if it has no requests left.
   */
  readonly #ring = new Fifo<string>()
  #isFirstServed = false
  length = 0

  constructor(keyOf: (request: Request) => string, createLane: () => Inner) {
    this.#keyOf = keyOf
    this.#createLane = createLane
  }

  laneOf(request: Request): Inner | undefined {
    return this.#lanes.get(this.#keyOf(request))
  }

  ahead(request: Request): number {
    const lane = this.laneOf(request)
    const others = this.#ring.length - (lane === undefined ? 0 : 1)
    const own = lane?.ahead(request) ?? 0
    return own + Math.min(this.length - (lane?.length ?? 0), (own + 1) * others)
  }

  push(item: T): void {
    this.#laneFor(item, 'push').push(item)
    this.length += 1
  }

  removeFirst(): T | undefined {
    this.#rotate()
    const key = this.#ring.first
    const item = key === undefined ? undefined : this.#lanes.get(key)?.removeFirst()
    if (item === undefined) return undefined
    this.#isFirstServed = true
    this.length -= 1
    if (this.length === 0) this.#rotate()
    return item
  }

  putBack(item: T): void {
    // The SQL engines put back any subset of a batch, so the lane at the front may be another one, and may be empty.
    if (this.#ring.first !== this.#keyOf(item.request)) this.#rotate()
    this.#laneFor(item, 'putBack').putBack(item)
    this.#isFirstServed = false
    this.length += 1
  }

  takeIf(isTaken: (item: T) => boolean): readonly T[] {
    this.#rotate()
    const taken = this.#ring.takeAll().flatMap((key) => {
      const own = this.#lanes.get(key)?.takeIf(isTaken) ?? []
      this.#requeue(key)
      return own
    })
    this.length -= taken.length
    return taken
  }

  /** Returns the item's lane. A new lane joins the ring at the back with `push`, or at the front with `putBack`. */
  #laneFor({ request }: T, join: 'push' | 'putBack'): Inner {
    const key = this.#keyOf(request)
    let lane = this.#lanes.get(key)
    if (lane === undefined) {
      lane = this.#createLane()
      this.#lanes.set(key, lane)
      this.#ring[join](key)
    }
    return lane
  }

  /** Ends the turn of the key that was just served. */
  #rotate(): void {
    const key = this.#isFirstServed ? this.#ring.removeFirst() : undefined
    this.#isFirstServed = false
    if (key !== undefined) this.#requeue(key)
  }

  /** Adds a key to the back of the ring, or drops its lane if it has no more requests. */
  #requeue(key: string): void {
    if (this.#lanes.get(key)?.length) this.#ring.push(key)
    else this.#lanes.delete(key)
  }
}

/** The number of urgent requests that may overtake each ordinary one. The limit keeps ordinary requests from starving. */
const OVERTAKES_MAX = 16

/** Serves urgent requests before ordinary ones. */
export class PriorityLane<T extends Item> implements Lane<T> {
  readonly urgent: Lane<T>
  readonly #ordinary: Lane<T>
  readonly #isUrgent: (request: Request) => boolean
  /** The number of urgent requests that have overtaken the next ordinary one. */
  #overtakes = 0

  constructor(isUrgent: (request: Request) => boolean, createLane: () => Lane<T>) {
    this.#isUrgent = isUrgent
    this.urgent = createLane()
    this.#ordinary = createLane()
  }

  get length(): number {
    return this.urgent.length + this.#ordinary.length
  }

  ahead(request: Request): number {
    const lane = this.#laneOf(request)
    const own = lane.ahead(request)
    const others = lane === this.urgent ? Math.ceil((own + 1) / OVERTAKES_MAX) : (own + 1) * OVERTAKES_MAX
    return own + Math.min(this.length - lane.length, others)
  }

  push(item: T): void {
    this.#laneOf(item.request).push(item)
  }

  removeFirst(): T | undefined {
    if (this.#ordinary.length === 0) return this.urgent.removeFirst()
    const mayOvertake = this.urgent.length > 0 && this.#overtakes < OVERTAKES_MAX
    this.#overtakes = mayOvertake ? this.#overtakes + 1 : 0
    return (mayOvertake ? this.urgent : this.#ordinary).removeFirst()
  }

  putBack(item: T): void {
    const lane = this.#laneOf(item.request)
    // An ordinary request must be next, because a large transaction may fit only into an empty batch.
    this.#overtakes = lane === this.urgent ? Math.max(0, this.#overtakes - 1) : OVERTAKES_MAX
    lane.putBack(item)
  }

  takeIf(isTaken: (item: T) => boolean): readonly T[] {
    return [...this.urgent.takeIf(isTaken), ...this.#ordinary.takeIf(isTaken)]
  }

  #laneOf(request: Request): Lane<T> {
    return this.#isUrgent(request) ? this.urgent : this.#ordinary
  }
}
