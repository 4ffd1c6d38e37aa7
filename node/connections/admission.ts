import type { Socket } from 'node:net'
import type { Caller } from '../access/index.ts'
import { LIMITS } from '../shared/limits.ts'

/**
 * A connection over the limit stays open for this many ms, so that the client can make a call and learn why it was
 * rejected.
 */
const REJECTION_GRACE_MS = 1_000

/**
 * After reporting that it is full, the node does not repeat the report until more than this fraction of its connection
 * capacity has been freed.
 */
const REARM_FREE_FRACTION = 0.1

/** A proxy can carry any number of tokens on one connection. Only the first ones are recorded. */
const CALLERS_MAX = 16

/**
 * Limits the number of client connections. Peers are exempt, but we only recognize a peer when it makes its first call.
 * So we briefly keep a few connections over the limit, in case they come from peers.
 */
export class Admission {
  readonly #clientsMax: number
  readonly #onFull: () => void
  readonly #clients = new Set<Socket>()
  /** The distinct callers that have used each connection. */
  readonly #callers = new WeakMap<Socket, Caller[]>()
  readonly #rejected = new Set<Socket>()
  /** Connections that are about to be closed, because their tokens are not valid. */
  readonly #unwanted = new Set<Socket>()
  #isFull = false

  /**
   * `onFull` is called when a connection exceeds `clientsMax`. Repeated calls are suppressed while the node stays
   * nearly full (see `REARM_FREE_FRACTION`).
   */
  constructor(clientsMax: number, onFull: () => void) {
    this.#clientsMax = clientsMax
    this.#onFull = onFull
  }

  /**
   * The client connections. A peer's connection also counts as a client until the peer makes its first call.
   */
  get clients(): ReadonlySet<Socket> {
    return this.#clients
  }

  addCaller(socket: Socket, caller: Caller): void {
    const callers = this.callersOf(socket)
    if (callers.length < CALLERS_MAX && !callers.some(({ hash }) => hash === caller.hash))
      this.#callers.set(socket, [...callers, caller])
  }

  callersOf(socket: Socket): readonly Caller[] {
    return this.#callers.get(socket) ?? []
  }

  /** Whether a client's connection has callers, and `test` holds for all of them. */
  isUsedOnlyBy(socket: Socket, test: (caller: Caller) => boolean): boolean {
    const callers = this.callersOf(socket)
    return this.#clients.has(socket) && callers.length > 0 && callers.length < CALLERS_MAX && callers.every(test)
  }

  /**
   * Registers a new connection. A connection over the limit stays open briefly, so that the client can receive an error
   * (see `isRejected`). If there are already too many such connections, closes the socket immediately and returns false.
   */
  admit(socket: Socket): boolean {
    // A client that keeps reconnecting with a rejected token must not keep other clients out.
    for (const unwanted of this.#unwanted) {
      if (this.#clients.size < this.#clientsMax) break
      this.#clients.delete(unwanted)
      this.#unwanted.delete(unwanted)
      unwanted.destroy()
    }
    if (this.#clients.size < this.#clientsMax) {
      if (this.#clients.size < this.#clientsMax * (1 - REARM_FREE_FRACTION)) this.#isFull = false
      this.#track(this.#clients, socket)
      return true
    }
    if (!this.#isFull) this.#onFull()
    this.#isFull = true
    if (this.#rejected.size >= LIMITS.rejectedConnectionsMax) {
      socket.destroy()
      return false
    }
    this.#track(this.#rejected, socket)
    const timer = setTimeout(() => {
      if (this.#rejected.has(socket)) socket.destroy()
    }, REJECTION_GRACE_MS)
    socket.once('close', () => clearTimeout(timer))
    return true
  }

  /** Lets a new connection replace this one if the node is full. */
  markAsUnwanted(socket: Socket): void {
    if (!this.#unwanted.has(socket)) this.#track(this.#unwanted, socket)
  }

  isRejected(socket: Socket): boolean {
    return this.#rejected.has(socket)
  }

  /** Marks the connection as coming from a peer, which exempts it from the client limit. */
  markAsPeer(socket: Socket): void {
    this.#clients.delete(socket)
    this.#rejected.delete(socket)
  }

  #track(among: Set<Socket>, socket: Socket): void {
    among.add(socket)
    socket.once('close', () => among.delete(socket))
  }
}
