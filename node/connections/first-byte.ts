import type { Socket } from 'node:net'

/** How long a new connection may take to send its first byte, in ms. */
const FIRST_BYTE_MS_MAX = 10_000

/** Waits for the first byte of a connection, and leaves it unread. Closes a connection that takes too long. */
export function peekFirstByte(socket: Socket, found: (byte: number | undefined) => void): void {
  const timer = setTimeout(() => socket.destroy(), FIRST_BYTE_MS_MAX)
  socket.once('close', () => clearTimeout(timer))
  socket.once('readable', () => {
    clearTimeout(timer)
    const chunk: Buffer | null = socket.read()
    if (chunk === null) return void socket.destroy()
    socket.unshift(chunk)
    found(chunk[0])
  })
}
