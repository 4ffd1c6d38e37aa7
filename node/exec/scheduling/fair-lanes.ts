import { assert } from '../../core/assert.ts'
import { Fifo } from '../../shared/fifo.ts'
import type { Request } from '../requests.ts'

// The scheduling policies that `WorkQueue` nests to decide which request runs next.

interface Item {
  readonly request: Request
  /** The request's expected cost, in quanta (see `RequestCosts`). Default: 1. */
  readonly quanta?: number | undefined
}

const quantaOf = (item: Item): number => item.quanta ?? 1
const totalQuanta = (items: readonly Item[]): number => items.reduce((sum, item) => sum + quantaOf(item), 0)

/** A queue of requests with a scheduling policy. The other methods are those of `Fifo`. */
export interface Lane<T extends Item> extends Pick<Fifo<T>, 'length' | 'push' | 'removeFirst' | 'putBack' | 'takeIf'> {
  /** The expected cost of all queued requests. */
  readonly quanta: number
  /** Estimates the cost of the queued requests that would run before `request`, whose own cost is `quanta`. */
  ahead(request: Request, quanta: number): number
  /** Reports the actual cost of the request that `removeFirst` has just returned. */
  charge?(quanta: number): void
}

export class FifoLane<T extends Item> extends Fifo<T> implements Lane<T> {
  quanta = 0

  ahead(): number {
    return this.quanta
  }

  override push(item: T): void {
    super.push(item)
    this.quanta += quantaOf(item)
  }

  override removeFirst(): T | undefined {
    const item = super.removeFirst()
    if (item !== undefined) this.quanta -= quantaOf(item)
    return item
  }

  override putBack(item: T): void {
    super.putBack(item)
    this.quanta += quantaOf(item)
  }

  override takeIf(isTaken: (item: T) => boolean): readonly T[] {
    const taken = super.takeIf(isTaken)
    this.quanta -= totalQuanta(taken)
    return taken
  }
}

/** A key that stays out of the ring for a number of rounds, to pay for a request that costs as many quanta. */
interface Deferred {
  readonly key: string
  readonly quanta: number
  readonly dueRound: number
  /** The value of `#totalQuanta` when the key was deferred. */
  readonly sinceQuanta: number
}

/**
 * The oldest deferred lane waits for at most this many times its cost. With hundreds of busy lanes, its equal share would
 * be so small that a single costly request would time out.
 */
const WAIT_FACTOR_MAX = 16

/**
 * Gives each key a lane, and serves the lanes in turn, one request at a time. As in deficit round robin, a request that
 * costs n quanta makes its lane wait for n rounds. A new lane pays in advance for the expected cost of its first request,
 * because a caller could otherwise avoid paying by sending one request at a time.
 */
export class RoundRobin<T extends Item, Inner extends Lane<T> = Lane<T>> implements Lane<T> {
  readonly #keyOf: (request: Request) => string
  readonly #createLane: () => Inner
  readonly #lanes = new Map<string, Inner>()
  /**
   * The keys that are not deferred, in round-robin order. The key that was just served stays at the front until the next
   * `removeFirst`, even if it has no requests left.
   */
  readonly #ring = new Fifo<string>()
  /** Earliest first. A deferred lane is served early if the ring is empty. */
  #deferred: Deferred[] = []
  /** The same entries, oldest first. */
  readonly #byAge = new Set<Deferred>()
  /** The cost of all served requests, and its value when a lane was last served because of its age. */
  #totalQuanta = 0
  #agedAtQuanta = 0
  /** Advances by 1 when as many quanta have been served as there are lanes. */
  #round = 0
  /** The cost of the request that was just served, or 0 if the first key of the ring still has its turn. */
  #servedQuanta = 0
  length = 0
  quanta = 0

  constructor(keyOf: (request: Request) => string, createLane: () => Inner) {
    this.#keyOf = keyOf
    this.#createLane = createLane
  }

  laneOf(request: Request): Inner | undefined {
    return this.#lanes.get(this.#keyOf(request))
  }

  ahead(request: Request, quanta: number): number {
    const lane = this.laneOf(request)
    const others = this.#lanes.size - (lane === undefined ? 0 : 1)
    const own = lane?.ahead(request, quanta) ?? 0
    return own + Math.min(this.quanta - (lane?.quanta ?? 0), (own + quanta) * others)
  }

  push(item: T): void {
    const key = this.#keyOf(item.request)
    if (!this.#lanes.has(key)) this.#enter(key, quantaOf(item))
    this.#laneFor(key).push(item)
    this.length += 1
    this.quanta += quantaOf(item)
  }

  /** Whether `removeFirst` would return a request. */
  hasNext(quantaMax: number): boolean {
    const isFirstReady = this.#servedQuanta <= quantaMax && Boolean(this.#firstLane?.length)
    return isFirstReady || this.#ring.length > 1 || this.#deferred.some(({ quanta }) => quanta <= quantaMax)
  }

  /** Skips the lanes that are paying for more than `quantaMax` quanta. */
  removeFirst(quantaMax = Number.POSITIVE_INFINITY): T | undefined {
    // A request that was put back must be next.
    const mayOvertake = this.#servedQuanta > 0
    this.#rotate()
    if (this.#deferred.length > 0) this.#admitDeferred(quantaMax, mayOvertake)
    const item = this.#firstLane?.removeFirst()
    if (item === undefined) return undefined
    this.#servedQuanta = quantaOf(item)
    this.length -= 1
    this.quanta -= quantaOf(item)
    if (this.length > 0) return item
    this.#rotate()
    const left = { lanes: this.#lanes.size, quanta: this.quanta }
    assert(left.lanes === 0 && left.quanta === 0, 'an empty queue has no lanes and no cost', left)
    return item
  }

  charge(quanta: number): void {
    if (this.#servedQuanta === 0) return
    this.#servedQuanta = quanta
    this.#firstLane?.charge?.(quanta)
  }

  putBack(item: T): void {
    const key = this.#keyOf(item.request)
    // The SQL engines put back any subset of a batch, so the lane at the front may be another one, and may be empty.
    if (this.#ring.first !== key) this.#rotate()
    if (!this.#lanes.has(key)) this.#ring.putBack(key)
    this.#laneFor(key).putBack(item)
    this.#servedQuanta = 0
    this.length += 1
    this.quanta += quantaOf(item)
  }

  takeIf(isTaken: (item: T) => boolean): readonly T[] {
    this.#rotate()
    const keys = [...this.#ring.takeAll(), ...this.#deferred.map(({ key }) => key)]
    const inRing = keys.length - this.#deferred.length
    const taken = keys.flatMap((key, at) => {
      const own = this.#lanes.get(key)?.takeIf(isTaken) ?? []
      if (!this.#dropIfEmpty(key) && at < inRing) this.#ring.push(key)
      return own
    })
    for (const each of this.#deferred) if (!this.#lanes.has(each.key)) this.#byAge.delete(each)
    this.#deferred = this.#deferred.filter((each) => this.#byAge.has(each))
    this.length -= taken.length
    this.quanta -= totalQuanta(taken)
    return taken
  }

  get #firstLane(): Inner | undefined {
    const key = this.#ring.first
    return key === undefined ? undefined : this.#lanes.get(key)
  }

  #laneFor(key: string): Inner {
    let lane = this.#lanes.get(key)
    if (lane === undefined) {
      lane = this.#createLane()
      this.#lanes.set(key, lane)
    }
    return lane
  }

  /** Adds a key to the back of the ring, or defers it. */
  #enter(key: string, quanta: number): void {
    if (quanta === 1) return this.#ring.push(key)
    const dueRound = this.#round + quanta
    const at = this.#deferred.findLastIndex((other) => other.dueRound <= dueRound)
    const deferred = { key, quanta, dueRound, sinceQuanta: this.#totalQuanta }
    this.#deferred.splice(at + 1, 0, deferred)
    this.#byAge.add(deferred)
  }

  /** Moves the next deferred key to the front of the ring, if the key is due or old, or if the ring is empty. */
  #admitDeferred(quantaMax: number, mayOvertake: boolean): void {
    const isIdle = this.#ring.length === 0
    const isDue = ({ dueRound }: Deferred) => isIdle || (mayOvertake && dueRound <= this.#round)
    const aged = isIdle || mayOvertake ? this.#takeAged(quantaMax) : undefined
    const next = aged ?? this.#deferred.find((each) => each.quanta <= quantaMax || !isDue(each))
    if (next === undefined || (next !== aged && !isDue(next))) return
    this.#deferred.splice(this.#deferred.indexOf(next), 1)
    this.#byAge.delete(next)
    this.#ring.putBack(next.key)
  }

  /** The wait restarts for each such lane, so that many old lanes together take no more than one. */
  #takeAged(quantaMax: number): Deferred | undefined {
    const [oldest] = this.#byAge
    if (oldest === undefined || oldest.quanta > quantaMax) return undefined
    const waitedQuanta = this.#totalQuanta - Math.max(oldest.sinceQuanta, this.#agedAtQuanta)
    if (waitedQuanta < WAIT_FACTOR_MAX * oldest.quanta) return undefined
    this.#agedAtQuanta = this.#totalQuanta
    return oldest
  }

  /** Ends the turn of the key that was just served. */
  #rotate(): void {
    const quanta = this.#servedQuanta
    const key = quanta > 0 ? this.#ring.removeFirst() : undefined
    this.#servedQuanta = 0
    if (key === undefined) return
    const rounds = quanta / this.#lanes.size
    this.#totalQuanta += quanta
    if (!this.#dropIfEmpty(key)) this.#enter(key, quanta)
    this.#round += rounds
  }

  #dropIfEmpty(key: string): boolean {
    return !this.#lanes.get(key)?.length && this.#lanes.delete(key)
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
  #served: Lane<T> | undefined

  constructor(isUrgent: (request: Request) => boolean, createLane: () => Lane<T>) {
    this.#isUrgent = isUrgent
    this.urgent = createLane()
    this.#ordinary = createLane()
  }

  get length(): number {
    return this.urgent.length + this.#ordinary.length
  }

  get quanta(): number {
    return this.urgent.quanta + this.#ordinary.quanta
  }

  ahead(request: Request, quanta: number): number {
    const lane = this.#laneOf(request)
    const own = lane.ahead(request, quanta)
    const others = lane === this.urgent ? Math.ceil((own + 1) / OVERTAKES_MAX) : (own + 1) * OVERTAKES_MAX
    return own + Math.min(this.quanta - lane.quanta, others)
  }

  push(item: T): void {
    this.#laneOf(item.request).push(item)
  }

  removeFirst(): T | undefined {
    this.#served = this.urgent
    if (this.#ordinary.length === 0) return this.urgent.removeFirst()
    const mayOvertake = this.urgent.length > 0 && this.#overtakes < OVERTAKES_MAX
    this.#overtakes = mayOvertake ? this.#overtakes + 1 : 0
    if (!mayOvertake) this.#served = this.#ordinary
    return this.#served.removeFirst()
  }

  charge(quanta: number): void {
    this.#served?.charge?.(quanta)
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
