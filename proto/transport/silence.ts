import type { Socket } from 'node:net'

/** The interval between checks, in ms. */
const CHECK_MS = 500

/**
 * Closes a connection that has received nothing for `silentMsMax` ms, on the assumption that the peer has failed. The
 * peer must therefore send something periodically, such as ping responses.
 *
 * Any received data counts as a sign of life. Waiting specifically for a ping response could close a slow but healthy
 * connection, because the response is queued behind all other data.
 *
 * `onCheck` is called periodically with the number of ms since data last arrived.
 */
export function closeWhenSilent(socket: Socket, silentMsMax: number, onCheck?: (silentMs: number) => void): void {
  let read = socket.bytesRead
  let silentMs = 0
  const timer = setInterval(() => {
    // Count timer ticks instead of elapsed time, so that a stall of this process is not blamed on the peer. Any data
    // that arrived during the stall is read before the next check.
    silentMs = socket.bytesRead === read ? silentMs + CHECK_MS : 0
    read = socket.bytesRead
    if (silentMs >= silentMsMax) socket.destroy()
    else onCheck?.(silentMs)
  }, CHECK_MS)
  timer.unref()
  socket.once('close', () => clearInterval(timer))
}
