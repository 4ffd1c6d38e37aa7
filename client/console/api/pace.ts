/**
 * The maximum pause between requests, in ms. The pause normally lasts as long as the previous request took. A request
 * slower than this limit spent most of its time on the network, so a longer pause would not relieve the cluster.
 */
const PAUSE_MS_MAX = 50

let queue: Promise<unknown> = Promise.resolve()

/**
 * Sends one request of a long scan. The page sends one such request at a time, and then pauses for as long as the
 * request took, which leaves the leader free for other clients.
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
