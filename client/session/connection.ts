import type { DecreeError } from '../errors.ts'
import type { Routes } from './routes.ts'
import type { Session } from './session.ts'

/** The subset of `Session` that `Database` uses. */
export interface Connection extends Pick<Session, 'execute' | 'outcome' | 'routes' | 'close'> {
  /**
   * Reconnects with a new access token after the servers have rejected the old one. If there is no new token, throws
   * the servers' error (`refusal`) or a more detailed one. This method is absent if the token is fixed.
   *
   * Several requests may fail together, but we want to renew the token only once. Pass the `routes` that the failed
   * request used, so that we can check whether we have already reconnected.
   */
  readonly renewed?: (routes: Routes, refusal: DecreeError) => Promise<void>
}
