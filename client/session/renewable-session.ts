import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import type { CallOptions, Conclusion, Operation, ProgramResult } from './call.ts'
import type { Connection } from './connection.ts'
import { Deadline } from './deadline.ts'
import type { Routes } from './routes.ts'
import type { Session } from './session.ts'
import type { RequestName } from './unknown-outcomes.ts'

/**
 * Opens a new session if the access token has changed, and otherwise resolves with undefined. `servers` lists the
 * addresses known so far. `signal` fires when the connection closes.
 */
export type Renew = (servers: readonly string[], signal: AbortSignal) => Promise<Session | undefined>

/**
 * How many times a rejected call is retried with a new access token. After that, we assume that the problem is a
 * missing permission rather than an expired token.
 */
export const RENEWALS_MAX = 3

/**
 * A connection that supports access token rotation. Each token has its own session, because a session's results can be
 * read only with the token that opened the session. New calls use the latest session. Calls in progress finish in the
 * session where they started.
 */
export class RenewableSession implements Connection {
  readonly life: Session['life']
  readonly #renew: Renew
  #session: Session
  /**
   * Sessions that were opened with earlier tokens. Each stays open until its calls finish. We always keep the most
   * recent one, so that the application can still look up the outcome of a timed-out call.
   */
  #retired: readonly Session[] = []
  #renewal: Promise<boolean> | undefined
  /** When the token was last requested, on the `performance.now()` clock. */
  #tokenRequestedAtMs = performance.now()
  /** Cancels a renewal that is in progress when the connection closes. */
  readonly #renewing = new AbortController()

  constructor(session: Session, renew: Renew) {
    this.#session = session
    this.#renew = renew
    this.life = session.life
  }

  get routes(): Routes {
    return this.#session.routes
  }

  outcome(request: RequestName, options?: CallOptions): Promise<Conclusion> {
    for (const session of this.#retired) {
      const known = this.life.stage.type === 'closed' ? undefined : session.trackedOutcome(request, options)
      if (known !== undefined) return known
    }
    return this.#session.outcome(request, options)
  }

  async renewed(routes: Routes, rejection: DecreeError): Promise<void> {
    let isNew: boolean
    try {
      isNew = routes !== this.routes || (await this.#refreshToken())
    } catch (cause) {
      const why = DecreeError.from(cause).message
      throw new DecreeError('not_allowed', `${rejection.message}; no other token could be used: ${why}`, { cause })
    }
    if (!isNew) throw rejection
  }

  async cancelWrites(): Promise<boolean> {
    const sessions = [this.#session, ...this.#retired]
    return (await Promise.all(sessions.map((session) => session.cancelWrites()))).every(Boolean)
  }

  close(): void {
    this.#renewing.abort()
    for (const session of [this.#session, ...this.#retired]) session.close()
  }

  /** Runs a program, and retries with a new token if the current one is rejected. `renewals` counts those retries. */
  async execute(
    program: Operation,
    mayWrite: boolean,
    options: CallOptions = {},
    renewals = 0,
  ): Promise<ProgramResult> {
    const beganMs = performance.now()
    // Refresh the token in the background before it expires. It is safe to ignore a failure here, because we try again
    // when the server rejects the old token.
    if (beganMs - this.#tokenRequestedAtMs > LIMITS.tokenMs) this.#refreshToken().catch(() => {})
    const { routes } = this
    try {
      return await this.#session.execute(program, mayWrite, options)
    } catch (error) {
      if (!(error instanceof DecreeError) || error.outcome !== 'none') throw error
      // Also retry if a token change closed the session in the middle of this call. A stored program may be sent twice,
      // first as a read and then as a write. Between the two requests, the old session looks idle and may be closed.
      const wasRetired = error.code === 'closed' && routes !== this.routes
      if (error.code !== 'not_allowed' && !wasRetired) throw error
      if (renewals === RENEWALS_MAX) throw error
      const { timeoutMs = LIMITS.timeoutMs, signal } = options
      const leftMs = () => timeoutMs - (performance.now() - beganMs)
      await new Deadline({ timeoutMs: leftMs(), signal }).wait(() => this.renewed(routes, error))
      if (leftMs() <= 0) throw error
      return this.execute(program, mayWrite, { ...options, timeoutMs: leftMs() }, renewals + 1)
    }
  }

  /** Fetches the access token and switches to a new session if the token has changed. Returns whether it switched. */
  #refreshToken(): Promise<boolean> {
    this.#tokenRequestedAtMs = performance.now()
    this.#renewal ??= this.#replace().finally(() => {
      this.#renewal = undefined
    })
    return this.#renewal
  }

  async #replace(): Promise<boolean> {
    const former = this.#session
    const next = await this.#renew(
      this.routes.all.map(({ address }) => address),
      this.#renewing.signal,
    )
    if (next === undefined) return false
    next.life = this.life
    if (this.life.stage.type === 'closed') next.close()
    this.#session = next
    this.#retired = [former, ...this.#retired.filter(({ isClosed }) => !isClosed)]
    former.retire()
    return true
  }
}
