import { promises as dns } from 'node:dns'
import { connect, isIP, type Socket } from 'node:net'
import { later } from '../../util/timers.ts'
import { hostOf, portOf } from '../address.ts'
import { OPENINGS } from './frames.ts'

/** How long to wait for one of a host's IP addresses before trying the next address in parallel, in ms. */
const ATTEMPT_DELAY_MS = 250

/** Starts TLS, if enabled, on a new connection, and returns the socket to use. */
export type Secure = (socket: Socket, isAbandoned: () => boolean) => Promise<Socket>

/** An established connection. The client has sent its HTTP/2 preface, and the server's response is ready to read. */
export interface DialResult {
  readonly socket: Socket
  /** The underlying TCP socket. Without TLS, this is `socket` itself. */
  readonly carrier: Socket
}

/**
 * Connects to a host that may have several IP addresses. A hung server still completes the TCP handshake, so we pick
 * the first connection that actually receives data. Calls `done` once, asynchronously.
 *
 * Returns a function that cancels the attempt without calling `done`.
 */
export function dial(address: string, secure: Secure, done: (outcome: DialResult | Error) => void): () => void {
  const host = hostOf(address)
  const attempts = new Set<Socket>()
  let untried: string[] = []
  let isOver = false
  let stopWaiting = () => {}

  const abandon = (): void => {
    isOver = true
    stopWaiting()
    for (const socket of attempts) socket.destroy()
  }
  const finish = (outcome: DialResult | Error): void => {
    if (isOver) return
    abandon()
    done(outcome)
  }
  const tryNext = (): void => {
    const ip = untried.shift()
    if (ip === undefined || isOver) return
    const carrier = connect({ host: ip, port: portOf(address), noDelay: true })
    attempts.add(carrier)
    stopWaiting()
    if (untried.length > 0) stopWaiting = later(tryNext, ATTEMPT_DELAY_MS)
    const fail = (error: Error): void => {
      if (!attempts.delete(carrier)) return
      carrier.destroy()
      if (untried.length > 0) tryNext()
      else if (attempts.size === 0) finish(error)
    }
    const greet = (socket: Socket): void => {
      const pending = () => fail(new Error('Failed to connect'))
      socket.on('error', fail).on('close', pending).write(OPENINGS.client)
      socket.once('readable', () => {
        if (socket.readableLength === 0) return pending()
        attempts.delete(carrier)
        finish({ socket, carrier })
      })
    }
    carrier.on('error', fail).once('connect', () => secure(carrier, () => isOver).then(greet, fail))
  }

  const found = isIP(host) === 0 ? dns.lookup(host, { all: true }) : Promise.resolve([{ address: host }])
  // The `catch` below handles DNS failures. It also handles an invalid port, which makes `tryNext` throw.
  found
    .then((all) => {
      untried = all.map((each) => each.address)
      tryNext()
    })
    .catch(finish)
  return abandon
}
