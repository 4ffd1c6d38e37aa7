import { isOfKind } from '../../codec/session-name.ts'
import type { ReadView } from '../../store/index.ts'
import type { Request, Respond } from '../requests.ts'
import { decodeResult, isKnownComplete } from '../sessions/result-encoding.ts'
import { withScopedSession } from '../sessions/scoped-session.ts'

interface Waiting {
  readonly request: Request
  readonly respond: Respond
}

/**
 * Tracks the requests that this node has forwarded to the leader. If the nodes are far apart, this node may apply a
 * request's decree before the leader's response arrives. The decree contains the request's result, so this node can
 * then answer the client directly.
 */
export class ForwardedRequests {
  readonly #view: ReadView
  readonly #waiting = new Set<Waiting>()
  readonly #onRespondError: (error: unknown) => void

  /** Results are looked up in `view`. `onRespondError` is called if a response callback throws. */
  constructor(view: ReadView, onRespondError: (error: unknown) => void) {
    this.#view = view
    this.#onRespondError = onRespondError
  }

  /**
   * Calls `respond` if this node sees that a majority has voted for a decree containing the request's complete result.
   * Read results and oversized results never trigger `respond`, because decrees omit or truncate them.
   *
   * Returns an idempotent function that cancels the wait. Call it when the result is no longer needed.
   */
  expect(request: Request, respond: Respond): () => void {
    // Results are looked up by session id, so track only requests from client sessions, whose ids are unique. Other
    // kinds of session can reuse an id, and we might return the wrong request's result.
    if (!('parameters' in request.kind) || !isOfKind('client', request.session)) return () => undefined
    const waiting = { request: withScopedSession(request), respond }
    this.#waiting.add(waiting)
    return () => this.#waiting.delete(waiting)
  }

  /** Answers the requests whose results are now in the store. Call this after applying a chosen decree. */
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
