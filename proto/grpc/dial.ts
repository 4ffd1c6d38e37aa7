import { promises as dns } from 'node:dns'
import { type ClientHttp2Session, connect as connectHttp2 } from 'node:http2'
import { connect, isIP, type Socket } from 'node:net'
import { hostOf, portOf } from '../address.ts'
import { later } from '../timers.ts'
import { SESSION_OPTIONS } from './limits.ts'
import { withWriteBuffer } from './write-buffer.ts'

/** If a name has several addresses, the next one is tried as well after this time, in ms. */
const NEXT_MS = 250

/** Begins TLS on a new connection, if that is wanted, and returns the socket to speak on. */
export type Secure = (socket: Socket, isAbandoned: () => boolean) => Promise<Socket>

/** A connection on which the server has sent its HTTP/2 settings. */
export interface Dialed {
  readonly session: ClientHttp2Session
  readonly socket: Socket
  /** The socket below TLS, or else `socket` itself. */
  readonly carrier: Socket
}

/**
 * Connects to the first of a host's addresses that responds: accepting the connection is not enough, because a process that hangs
 * does that, too. Calls `done` once, never before this returns, unless the returned function is called before.
 */
export function dial(address: string, secure: Secure, done: (outcome: Dialed | Error) => void): () => void {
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
  const finish = (outcome: Dialed | Error): void => {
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
    if (untried.length > 0) stopWaiting = later(tryNext, NEXT_MS)
    const fail = (error: Error): void => {
      if (!attempts.delete(carrier)) return
      carrier.destroy()
      if (untried.length > 0) tryNext()
      else if (attempts.size === 0) finish(error)
    }
    const greet = (socket: Socket): void => {
      const unanswered = () => fail(new Error('Failed to connect'))
      socket.on('error', fail)
      if (socket.destroyed || carrier.destroyed) return unanswered()
      // The URL only provides the scheme, because each call sets `:authority`.
      const url = socket === carrier ? 'http://localhost' : 'https://localhost'
      const session = connectHttp2(url, { ...SESSION_OPTIONS, createConnection: () => withWriteBuffer(socket) })
      session.on('error', fail).on('close', unanswered)
      session.once('remoteSettings', () => {
        if (isOver) return
        attempts.delete(carrier)
        finish({ session, socket, carrier })
      })
    }
    carrier.on('error', fail).once('connect', () => secure(carrier, () => isOver).then(greet, fail))
  }

  const found = isIP(host) === 0 ? dns.lookup(host, { all: true }) : Promise.resolve([{ address: host }])
  // A port that does not exist makes `connect` throw.
  found
    .then((all) => {
      untried = all.map((each) => each.address)
      tryNext()
    })
    .catch(finish)
  return abandon
}
