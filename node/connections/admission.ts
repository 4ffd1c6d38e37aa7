import type { Socket } from 'node:net'
import { LIMITS } from '../shared/limits.ts'

/** How long a connection over the limit has to send its first call and receive the rejection, in ms. */
const REFUSAL_MS = 1_000

/** `onFull` is not called again until at least this fraction of the capacity has been free. */
const FREE_AGAIN = 0.1

/**
 * Limits the number of client connections. Connections from peers are always served. Whether a connection is a client's
 * or a peer's is known only from its first call, so a few connections beyond the limit are accepted until then.
 */
export class Admission {
  readonly #clientsMax: number
  readonly #onFull: () => void
  readonly #clients = new Set<Socket>()
  readonly #refused = new Set<Socket>()
  #isFull = false

  /** `onFull` is called when the limit is reached and clients are rejected. */
  constructor(clientsMax: number, onFull: () => void) {
    this.#clientsMax = clientsMax
    this.#onFull = onFull
  }

  /** The number of client connections. A new connection counts until its first call identifies it as a peer. */
  get clients(): number {
    return this.#clients.size
  }

  /**
   * Counts a new connection as a client until it closes. If there is no capacity even to send it a rejection, closes
   * the connection and returns false.
   */
  admit(socket: Socket): boolean {
    if (this.#clients.size < this.#clientsMax) {
      if (this.#clients.size < this.#clientsMax * (1 - FREE_AGAIN)) this.#isFull = false
      this.#count(this.#clients, socket)
      return true
    }
    if (!this.#isFull) this.#onFull()
    this.#isFull = true
    if (this.#refused.size >= LIMITS.refusedConnectionsMax) {
      socket.destroy()
      return false
    }
    this.#count(this.#refused, socket)
    const timer = setTimeout(() => {
      if (this.#refused.has(socket)) socket.destroy()
    }, REFUSAL_MS)
    socket.once('close', () => clearTimeout(timer))
    return true
  }

  isRefused(socket: Socket): boolean {
    return this.#refused.has(socket)
  }

  /** Marks the connection as a peer's, so that it does not count as a client's. */
  isOfPeer(socket: Socket): void {
    this.#clients.delete(socket)
    this.#refused.delete(socket)
  }

  #count(among: Set<Socket>, socket: Socket): void {
    among.add(socket)
    socket.once('close', () => among.delete(socket))
  }
}
