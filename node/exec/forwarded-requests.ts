import { isOfKind } from '../codec/session-name.ts'
import type { ReadView } from '../store/index.ts'
import { inOwnSession } from './own-session.ts'
import type { Request, Respond } from './requests.ts'
import { decodeResult, isSurelyWhole } from './results.ts'

interface Waiting {
  readonly request: Request
  readonly respond: Respond
}

/**
 * Requests that this node has forwarded to the leader. A decree contains the results of its requests. If nodes are far
 * from each other, this node may learn that the decree is chosen before the leader's response arrives, and then
 * responds to the client itself.
 */
export class ForwardedRequests {
  readonly #view: ReadView
  readonly #waiting = new Set<Waiting>()
  readonly #onRespondError: (error: unknown) => void

  /** `view` is the merged state of this node's store. See `ExecutorOptions` for `onRespondError`. */
  constructor(view: ReadView, onRespondError: (error: unknown) => void) {
    this.#view = view
    this.#onRespondError = onRespondError
  }

  /**
   * Calls `respond` with the request's result if it becomes known here. That may never happen, because reads are not
   * recorded and large results only in part. Call the returned function when the result is no longer needed; it may be
   * called repeatedly.
   */
  expect(request: Request, respond: Respond): () => void {
    // Only client sessions identify a request uniquely, so for other requests a recorded result could belong to an
    // earlier one. A caller may reuse its own request ids: immediately for reads, which are not recorded, and after ten
    // minutes for writes.
    if (request.kind.type !== 'program' || !isOfKind('client', request.session)) return () => undefined
    const waiting = { request: inOwnSession(request), respond }
    this.#waiting.add(waiting)
    return () => this.#waiting.delete(waiting)
  }

  /** Called when a chosen decree has been merged into the view. Responds to requests whose results are now known. */
  learned(): void {
    for (const waiting of this.#waiting) {
      const { session, number } = waiting.request
      const encoded = this.#view.session(session)?.results.get(number)
      if (encoded === undefined) continue
      this.#waiting.delete(waiting)
      const result = decodeResult(encoded)
      if (!isSurelyWhole(result)) continue
      try {
        waiting.respond(result, encoded)
      } catch (error) {
        this.#onRespondError(error)
      }
    }
  }
}
