import type { DecreeError } from '../errors.ts'
import type { Routes } from './routes.ts'
import type { Session } from './session.ts'

/** The subset of `Session` that `Database` uses. */
export interface Connection extends Pick<Session, 'execute' | 'outcome' | 'routes' | 'close'> {
  /**
   * Renews the access token after the servers have rejected it. `routes` identifies the connections that used the
   * rejected token. The promise resolves once the client has reconnected with a new token. If no new token is
   * available, the promise rejects with `refusal` or a more detailed error.
   *
   * This method is absent if the token is fixed.
   */
  readonly renewed?: (routes: Routes, refusal: DecreeError) => Promise<void>
}
