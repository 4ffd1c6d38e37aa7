import { Fifo } from '../../shared/fifo.ts'
import type { Request } from '../requests.ts'

// The scheduling policies that `WorkQueue` nests to decide which request runs next.

interface Item {
  readonly request: Request
  /** The request's expected cost, in turns (see `RequestCosts`). Default: 1. */
  readonly turns?: number | undefined
}

const turnsOf = (item: Item): number => item.turns ?? 1
const totalTurns = (items: readonly Item[]): number => items.reduce((sum, item) => sum + turnsOf(item), 0)

/** A queue of requests with a scheduling policy. The other methods are those of `Fifo`. */
export interface Lane<T extends Item> extends Pick<Fifo<T>, 'length' | 'push' | 'removeFirst' | 'putBack' | 'takeIf'> {
  /** The expected cost of all queued requests. */
  readonly turns: number
  /** Estimates the cost of the queued requests that would run before `request`, whose own cost is `turns`. */
  ahead(request: Request, turns: number): number
  /** Reports the actual cost of the request that `removeFirst` has just returned. */
  charge?(turns: number): void
}

export class FifoLane<T extends Item> extends Fifo<T> implements Lane<T> {
  turns = 0

  ahead(): number {
    return this.turns
  }

  override push(item: T): void {
    super.push(item)
    this.turns += turnsOf(item)
  }

  override removeFirst(): T | undefined {
    const item = super.removeFirst()
    if (item !== undefined) this.turns -= turnsOf(item)
    return item
  }

  override putBack(item: T): void {
    super.putBack(item)
    this.turns += turnsOf(item)
  }

  override takeIf(isTaken: (item: T) => boolean): readonly T[] {
    const taken = super.takeIf(isTaken)
    this.turns -= totalTurns(taken)
    return taken
  }
}

/** A key that stays out of the ring for a number of rounds, to pay for a request that costs as many turns. */
interface Deferred {
  readonly key: string
  readonly turns: number
  readonly dueRound: number
  /** The value of `#totalTurns` when the key was deferred. */
  readonly sinceTurns: number
}

/**
 * The oldest deferred lane waits for at most this many times its cost. With hundreds of busy lanes, its equal share would
 * be so small that a single costly request would time out.
 */
const WAIT_FACTOR_MAX = 16

/**
 * Gives each key a lane, and serves the lanes in turn, one request at a time. As in deficit round robin, a request that
 * costs n turns makes its lane wait for n rounds. A new lane pays in advance for the expected cost of its first request,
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
  #totalTurns = 0
  #agedAtTurns = 0
  /** Advances by 1 when as many turns have been served as there are lanes. */
  #round = 0
  /** The cost of the request that was just served, or 0 if the first key of the ring still has its turn. */
  #servedTurns = 0
  length = 0
  turns = 0

  constructor(keyOf: (request: Request) => string, createLane: () => Inner) {
    this.#keyOf = keyOf
    this.#createLane = createLane
  }

  laneOf(request: Request): Inner | undefined {
    return this.#lanes.get(this.#keyOf(request))
  }

  ahead(request: Request, turns: number): number {
    const lane = this.laneOf(request)
    const others = this.#lanes.size - (lane === undefined ? 0 : 1)
    const own = lane?.ahead(request, turns) ?? 0
    return own + Math.min(this.turns - (lane?.turns ?? 0), (own + turns) * others)
  }

  push(item: T): void {
    const key = this.#keyOf(item.request)
    if (!this.#lanes.has(key)) this.#enter(key, turnsOf(item))
    this.#laneFor(key).push(item)
    this.length += 1
    this.turns += turnsOf(item)
  }

  /** Whether `removeFirst` would return a request. */
  hasNext(turnsMax: number): boolean {
    const isFirstReady = this.#servedTurns <= turnsMax && Boolean(this.#firstLane?.length)
    return isFirstReady || this.#ring.length > 1 || this.#deferred.some(({ turns }) => turns <= turnsMax)
  }

  /** Skips the lanes that are paying for more than `turnsMax` turns. */
  removeFirst(turnsMax = Number.POSITIVE_INFINITY): T | undefined {
    // A request that was put back must be next.
    const mayOvertake = this.#servedTurns > 0
    this.#rotate()
    if (this.#deferred.length > 0) this.#admitDeferred(turnsMax, mayOvertake)
    const item = this.#firstLane?.removeFirst()
    if (item === undefined) return undefined
    this.#servedTurns = turnsOf(item)
    this.length -= 1
    this.turns -= turnsOf(item)
    if (this.length === 0) this.#rotate()
    return item
  }

  charge(turns: number): void {
    if (this.#servedTurns === 0) return
    this.#servedTurns = turns
    this.#firstLane?.charge?.(turns)
  }

  putBack(item: T): void {
    const key = this.#keyOf(item.request)
    // The SQL engines put back any subset of a batch, so the lane at the front may be another one, and may be empty.
    if (this.#ring.first !== key) this.#rotate()
    if (!this.#lanes.has(key)) this.#ring.putBack(key)
    this.#laneFor(key).putBack(item)
    this.#servedTurns = 0
    this.length += 1
    this.turns += turnsOf(item)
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
    this.turns -= totalTurns(taken)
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
  #enter(key: string, turns: number): void {
    if (turns === 1) return this.#ring.push(key)
    const dueRound = this.#round + turns
    const at = this.#deferred.findLastIndex((other) => other.dueRound <= dueRound)
    const deferred = { key, turns, dueRound, sinceTurns: this.#totalTurns }
    this.#deferred.splice(at + 1, 0, deferred)
    this.#byAge.add(deferred)
  }

  /** Moves the next deferred key to the front of the ring, if the key is due or old, or if the ring is empty. */
  #admitDeferred(turnsMax: number, mayOvertake: boolean): void {
    const isIdle = this.#ring.length === 0
    const isDue = ({ dueRound }: Deferred) => isIdle || (mayOvertake && dueRound <= this.#round)
    const aged = isIdle || mayOvertake ? this.#takeAged(turnsMax) : undefined
    const next = aged ?? this.#deferred.find((each) => each.turns <= turnsMax || !isDue(each))
    if (next === undefined || (next !== aged && !isDue(next))) return
    this.#deferred.splice(this.#deferred.indexOf(next), 1)
    this.#byAge.delete(next)
    this.#ring.putBack(next.key)
  }

  /** The wait restarts for each such lane, so that many old lanes together take no more than one. */
  #takeAged(turnsMax: number): Deferred | undefined {
    const [oldest] = this.#byAge
    if (oldest === undefined || oldest.turns > turnsMax) return undefined
    const waitedTurns = this.#totalTurns - Math.max(oldest.sinceTurns, this.#agedAtTurns)
    if (waitedTurns < WAIT_FACTOR_MAX * oldest.turns) return undefined
    this.#agedAtTurns = this.#totalTurns
    return oldest
  }

  /** Ends the turn of the key that was just served. */
  #rotate(): void {
    const turns = this.#servedTurns
    const key = turns > 0 ? this.#ring.removeFirst() : undefined
    this.#servedTurns = 0
    if (key === undefined) return
    const rounds = turns / this.#lanes.size
    this.#totalTurns += turns
    if (!this.#dropIfEmpty(key)) this.#enter(key, turns)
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

  get turns(): number {
    return this.urgent.turns + this.#ordinary.turns
  }

  ahead(request: Request, turns: number): number {
    const lane = this.#laneOf(request)
    const own = lane.ahead(request, turns)
    const others = lane === this.urgent ? Math.ceil((own + 1) / OVERTAKES_MAX) : (own + 1) * OVERTAKES_MAX
    return own + Math.min(this.turns - lane.turns, others)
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

  charge(turns: number): void {
    this.#served?.charge?.(turns)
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
