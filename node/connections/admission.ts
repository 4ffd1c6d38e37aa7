import type { Socket } from 'node:net'
import { LIMITS } from '../shared/limits.ts'

/**
 * How long to keep an excess connection open, in ms. This gives the client time to make a call and receive the
 * rejection.
 */
const REJECTION_GRACE_MS = 1_000

/** The node reports being full only once, until more than this fraction of its connection capacity is free again. */
const REARM_FREE_FRACTION = 0.1

/**
 * Limits the number of client connections. Connections from peers are always served. A peer cannot be distinguished
 * from a client until it makes its first call, so a few connections over the limit are accepted provisionally.
 */
export class Admission {
  readonly #clientsMax: number
  readonly #onFull: () => void
  readonly #clients = new Set<Socket>()
  readonly #refused = new Set<Socket>()
  #isFull = false

  /**
   * `onFull` is called for the first connection that exceeds `clientsMax`. It is not called again until the number of
   * clients has dropped (see `REARM_FREE_FRACTION`).
   */
  constructor(clientsMax: number, onFull: () => void) {
    this.#clientsMax = clientsMax
    this.#onFull = onFull
  }

  /**
   * The number of client connections. A peer's connection also counts as a client until the peer makes its first call.
   */
  get clients(): number {
    return this.#clients.size
  }

  /**
   * Registers a new connection, which counts as a client until it closes. Once the limit is reached, a few excess
   * connections are kept open so that they can receive an error. Any further connection is closed immediately, and this
   * method returns false.
   */
  admit(socket: Socket): boolean {
    if (this.#clients.size < this.#clientsMax) {
      if (this.#clients.size < this.#clientsMax * (1 - REARM_FREE_FRACTION)) this.#isFull = false
      this.#track(this.#clients, socket)
      return true
    }
    if (!this.#isFull) this.#onFull()
    this.#isFull = true
    if (this.#refused.size >= LIMITS.refusedConnectionsMax) {
      socket.destroy()
      return false
    }
    this.#track(this.#refused, socket)
    const timer = setTimeout(() => {
      if (this.#refused.has(socket)) socket.destroy()
    }, REJECTION_GRACE_MS)
    socket.once('close', () => clearTimeout(timer))
    return true
  }

  isRefused(socket: Socket): boolean {
    return this.#refused.has(socket)
  }

  /** Marks the connection as coming from a peer, which exempts it from the client limit. */
  markAsPeer(socket: Socket): void {
    this.#clients.delete(socket)
    this.#refused.delete(socket)
  }

  #track(among: Set<Socket>, socket: Socket): void {
    among.add(socket)
    socket.once('close', () => among.delete(socket))
  }
}
