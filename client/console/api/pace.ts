/**
 * The maximum pause between requests, in ms. To limit the load on the cluster, each pause normally lasts as long as the
 * previous request took. The pause is capped because slow requests are mostly due to network latency rather than
 * cluster load.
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
