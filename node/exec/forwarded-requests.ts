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
   * Calls `respond` if this node learns from the members' votes that a decree with the request's result is chosen. That
   * may never happen, because decrees omit read results and contain only part of a large result. Returns an idempotent
   * function that cancels the wait; call it when the result is no longer needed.
   */
  expect(request: Request, respond: Respond): () => void {
    // Only requests in client sessions have unique ids. For any other request, a recorded result could belong to an
    // earlier request with the same id: a caller may reuse an id immediately after a read, which is not recorded, and
    // ten minutes after a write.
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
