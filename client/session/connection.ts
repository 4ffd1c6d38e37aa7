import type { DecreeError } from '../errors.ts'
import type { Routes } from './routes.ts'
import type { Session } from './session.ts'

/** The subset of `Session` that `Database` uses. */
export interface Connection extends Pick<Session, 'execute' | 'outcome' | 'routes' | 'close'> {
  /**
   * Reconnects with a new access token after the servers have rejected the old one. Rejects with `refusal` or a more
   * detailed error if there is no new token. Absent if the token is fixed.
   *
   * Several requests may be rejected together, so pass the `routes` that the request used. If we have reconnected since
   * then, the token is not renewed again.
   */
  readonly renewed?: (routes: Routes, refusal: DecreeError) => Promise<void>
}
