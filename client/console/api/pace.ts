/**
 * The maximum pause between the requests of a long scan, in ms. Each pause normally lasts as long as the preceding
 * request, so without this cap a slow network would cause needlessly long pauses.
 */
const PAUSE_MS_MAX = 50

let queue: Promise<unknown> = Promise.resolve()

/**
 * Sends one request of a long scan. These requests run one at a time, with pauses that leave the leader free for other
 * clients. For example, a request that took 10 ms is followed by a 10 ms pause.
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
