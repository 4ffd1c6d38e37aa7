import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'

interface Target {
  readonly host: string
  readonly port: number
}

type Direction = 'requests' | 'responses'

/** A TCP proxy whose target can be changed. */
export class Relay {
  readonly #server: Server
  readonly #sockets = new Set<Socket>()
  /** Maps each client connection to its upstream connection. */
  readonly #pairs = new Map<Socket, Socket>()
  /** The delays that `slowDown` has set, by client connection. */
  readonly #delaysMs = new WeakMap<Socket, number>()
  #target: Target
  /** Whether the server's responses are dropped. */
  isMuted = false

  /** `roundTripMs` delays everything that is sent in one direction. */
  static async open(target: Target, roundTripMs = 0, delayed: Direction = 'responses'): Promise<Relay> {
    const relay = new Relay(target, roundTripMs, delayed)
    relay.#server.listen(0, '127.0.0.1')
    await once(relay.#server, 'listening')
    return relay
  }

  private constructor(target: Target, roundTripMs: number, delayed: Direction) {
    this.#target = target
    this.#server = createServer((near) => {
      const far = connect(this.#target)
      this.#pairs.set(near, far)
      for (const [one, other] of [
        [near, far],
        [far, near],
      ] as const) {
        this.#sockets.add(one.setNoDelay())
        one.on('error', () => undefined)
        one.on('close', () => {
          this.#sockets.delete(one)
          this.#pairs.delete(one)
          other.destroy()
        })
        one.on('data', (bytes) => {
          if (one === far && this.isMuted) return
          const delayMs = this.#delaysMs.get(near) ?? roundTripMs
          if (one === (delayed === 'responses' ? far : near) && delayMs > 0)
            setTimeout(() => other.write(bytes), delayMs)
          else other.write(bytes)
        })
      }
    })
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  /** The relay's address as a Redis URL. */
  get url(): string {
    return `redis://127.0.0.1:${this.port}`
  }

  /** Routes new connections to `target`. */
  setTarget(target: Target): void {
    this.#target = target
  }

  /** Closes all connections, and routes new ones to `target`. */
  switchTo(target: Target): void {
    this.setTarget(target)
    for (const socket of this.#sockets) socket.destroy()
  }

  /** Raises the delay of the current connections. Later ones keep the original delay. */
  slowDown(roundTripMs: number): void {
    for (const near of this.#pairs.keys()) this.#delaysMs.set(near, roundTripMs)
  }

  /** Silently discards everything sent on the current connections. */
  blackhole(): void {
    for (const pair of this.#pairs) {
      for (const socket of pair) socket.removeAllListeners('close').removeAllListeners('data').resume()
    }
    this.#pairs.clear()
  }

  /**
   * Simulates requests that arrive late. When a currently connected client next sends data, the relay holds the data
   * back and disconnects the client. The returned function delivers the held data to the server.
   */
  delay(): () => void {
    const late: (() => void)[] = []
    for (const [near, far] of this.#pairs) {
      near.removeAllListeners('close').removeAllListeners('data')
      near.on('data', (bytes) => {
        late.push(() => far.end(bytes))
        near.destroy()
      })
    }
    this.#pairs.clear()
    return () => {
      for (const deliver of late) deliver()
    }
  }

  async close(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy()
    this.#server.close()
    await once(this.#server, 'close')
  }
}
