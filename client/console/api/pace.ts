/** A slower request has mostly waited for the network, so a longer pause would not help the cluster. */
const PAUSE_MS_MAX = 50

let queue: Promise<unknown> = Promise.resolve()

/**
 * Sends one request of a long scan. All scans of the page take turns, and each request is followed by a pause of the same
 * length, which leaves the leader free for other clients.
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
