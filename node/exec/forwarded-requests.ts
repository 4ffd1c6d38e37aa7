import { isOfKind } from '../codec/session-name.ts'
import type { ReadView } from '../store/index.ts'
import { withScopedSession } from './own-session.ts'
import type { Request, Respond } from './requests.ts'
import { decodeResult, isKnownComplete } from './results.ts'

interface Waiting {
  readonly request: Request
  readonly respond: Respond
}

/**
 * Tracks the requests that this node has forwarded to the leader. If the nodes are far apart, this node may learn that
 * a request's decree is chosen before the leader's response arrives. The decree contains the request's result, so this
 * node can then answer the client directly.
 */
export class ForwardedRequests {
  readonly #view: ReadView
  readonly #waiting = new Set<Waiting>()
  readonly #onRespondError: (error: unknown) => void

  /** `view` is the merged state of this node's store. `onRespondError` is called if a response callback throws. */
  constructor(view: ReadView, onRespondError: (error: unknown) => void) {
    this.#view = view
    this.#onRespondError = onRespondError
  }

  /**
   * Calls `respond` when the members' votes show that a decree containing the request's result has been chosen. For
   * some requests, `respond` is never called, because decrees omit read results and truncate large results.
   *
   * Returns an idempotent function that cancels the wait. Call that function when the result is no longer needed.
   */
  expect(request: Request, respond: Respond): () => void {
    // Track only requests from `client` sessions, which never reuse a request id. Results are looked up by id, so a
    // reused id could match the wrong result. Other sessions can reuse the id of a write after ten minutes. They can
    // reuse the id of a read immediately, because reads are not recorded.
    if (request.kind.type !== 'program' || !isOfKind('client', request.session)) return () => undefined
    const waiting = { request: withScopedSession(request), respond }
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
      if (!isKnownComplete(result)) continue
      try {
        waiting.respond(result, encoded)
      } catch (error) {
        this.#onRespondError(error)
      }
    }
  }
}
