import type { DecreeError } from '../errors.ts'
import type { Routes } from './routes.ts'
import type { Session } from './session.ts'

/** The subset of `Session` that `Database` uses. */
export interface Connection extends Pick<Session, 'execute' | 'outcome' | 'routes' | 'close'> {
  /**
   * Renews the access token after the servers have rejected it. `routes` is the server list that used the rejected
   * token. Resolves once the connection has switched to a new token and new routes. If there is no new token, rejects
   * with `refusal` or a more detailed error.
   *
   * Connections with a fixed token do not have this method.
   */
  readonly renewed?: (routes: Routes, refusal: DecreeError) => Promise<void>
}
