import type { DecreeError } from '../errors.ts'
import type { Routes } from './routes.ts'
import type { Session } from './session.ts'

/** The subset of `Session` that `Database` uses. */
export interface Connection extends Pick<Session, 'execute' | 'outcome' | 'routes' | 'close'> {
  /**
   * Renews the access token after the servers have rejected it. `routes` identifies the connections on which the
   * rejected token was sent. Resolves once they have been replaced by connections that use a new token. If no new token
   * is available, rejects with `refusal` or a more detailed error.
   *
   * This method is absent if the token is fixed.
   */
  readonly renewed?: (routes: Routes, refusal: DecreeError) => Promise<void>
}
