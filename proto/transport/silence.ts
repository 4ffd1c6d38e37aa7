import type { Socket } from 'node:net'

/** The interval of checks, in ms. */
const LOOK_MS = 500

/**
 * Closes a connection on which nothing has arrived for `silentMsMax`, because its other end has failed without closing
 * it. Any received data counts. Waiting for the response to a ping would not do: on a slow connection it arrives after
 * all other data. So the other end must send something at intervals, such as responses to pings. `looked` is called at each
 * check, with the time for which nothing has arrived.
 */
export function breakWhenSilent(socket: Socket, silentMsMax: number, looked?: (silentMs: number) => void): void {
  let read = socket.bytesRead
  let silentMs = 0
  const timer = setInterval(() => {
    // If this process was blocked, that counts as one interval. Data that has arrived is read before the next check.
    silentMs = socket.bytesRead === read ? silentMs + LOOK_MS : 0
    read = socket.bytesRead
    if (silentMs >= silentMsMax) socket.destroy()
    else looked?.(silentMs)
  }, LOOK_MS)
  timer.unref()
  socket.once('close', () => clearInterval(timer))
}
