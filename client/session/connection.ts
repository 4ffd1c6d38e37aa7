import type { DecreeError } from '../errors.ts'
import type { Routes } from './routes.ts'
import type { Session } from './session.ts'

/** The subset of `Session` that `Database` uses. */
export interface Connection extends Pick<Session, 'execute' | 'outcome' | 'routes' | 'close'> {
  /**
   * Called after the servers of `routes` have rejected the access token. Resolves once a new token is available and
   * `routes` has been replaced. If there is no new token, rejects with `refusal` or a more detailed error. Absent if
   * the token never changes.
   */
  readonly renewed?: (routes: Routes, refusal: DecreeError) => Promise<void>
}
