/**
 * The maximum pause between the requests of a long scan, in ms. To limit the load on the cluster, each pause normally
 * lasts as long as the previous request took. But a very slow request usually indicates network latency rather than
 * load, so a longer pause would not help.
 */
const PAUSE_MS_MAX = 50

let queue: Promise<unknown> = Promise.resolve()

/**
 * Sends one request of a long scan, with throttling. These requests run one at a time, and each is followed by a pause
 * as long as the request took. The pauses leave the leader free for other clients.
 */
export function sendPaced<T>(request: () => Promise<T>): Promise<T> {
  let startMs = 0
  const response = queue.then(() => {
    startMs = performance.now()
    return request()
  })
  const pause = () => new Promise((resolve) => setTimeout(resolve, Math.min(performance.now() - startMs, PAUSE_MS_MAX)))
  queue = response.then(pause, pause)
  return response
}
