import type { DecreeError } from '../errors.ts'
import type { Routes } from './routes.ts'
import type { Session } from './session.ts'

/** The subset of `Session` that `Database` uses. */
export interface Connection extends Pick<Session, 'execute' | 'outcome' | 'routes' | 'close'> {
  /**
   * Reconnects with a new access token after the servers have rejected the old one. If no new token is available,
   * throws `rejection` or a more detailed error. This method is absent if the token cannot change.
   *
   * Pass the `routes` that the failed request used. Requests that fail on the same `routes` share a single renewal.
   */
  readonly renewed?: (routes: Routes, rejection: DecreeError) => Promise<void>
}
