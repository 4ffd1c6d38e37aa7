import type { Socket } from 'node:net'
import { OPENINGS } from '../../proto/transport/http2/frames.ts'

/** How long a new connection may take to send its first bytes, in ms. */
const OPENING_MS_MAX = 10_000

/** The first byte of a connection with TLS: that of a handshake record. No HTTP/2 connection begins with it. */
const HANDSHAKE = 0x16

/** What a connection speaks. `direct`: HTTP/2 as `Http2Connection` does. */
export type Protocol = 'tls' | 'direct' | 'other'

/**
 * Reads the first bytes of a connection, until they show what it speaks, and puts them back. Closes a connection that takes too long.
 */
export function readOpening(socket: Socket, found: (protocol: Protocol) => void): void {
  const timer = setTimeout(() => socket.destroy(), OPENING_MS_MAX)
  const close = () => socket.destroy()
  let first = Buffer.alloc(0)
  const read = (): void => {
    for (let more = socket.read(); more !== null; more = socket.read()) first = Buffer.concat([first, more])
    const known = Math.min(first.length, OPENINGS.client.length)
    const isDirect = first.compare(OPENINGS.client, 0, known, 0, known) === 0
    if (isDirect && known < OPENINGS.client.length) return
    clearTimeout(timer)
    socket.off('readable', read).off('end', close)
    socket.unshift(first)
    found(isDirect ? 'direct' : first[0] === HANDSHAKE ? 'tls' : 'other')
  }
  socket.on('readable', read).on('end', close)
  socket.once('close', () => clearTimeout(timer))
}
