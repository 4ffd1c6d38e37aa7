import type { Socket } from 'node:net'
import { OPENINGS } from '../../proto/transport/http2/frames.ts'

/** A new connection is closed unless it sends enough data to identify its protocol within this many ms. */
const OPENING_MS_MAX = 10_000

/** The first byte of a TLS handshake record. No plain HTTP/2 connection starts with it. */
const TLS_HANDSHAKE_BYTE = 0x16

/**
 * The protocol of a connection. `direct` means that Decree's own HTTP/2 implementation, `Http2Connection`, serves it
 * instead of grpc-js.
 */
export type Protocol = 'tls' | 'direct' | 'other'

/** Peeks at the first bytes of a connection to detect its protocol. Closes the connection on timeout. */
export function detectProtocol(socket: Socket, found: (protocol: Protocol) => void): void {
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
    found(isDirect ? 'direct' : first[0] === TLS_HANDSHAKE_BYTE ? 'tls' : 'other')
  }
  socket.on('readable', read).on('end', close)
  socket.once('close', () => clearTimeout(timer))
}
