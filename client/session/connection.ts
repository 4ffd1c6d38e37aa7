import type { DecreeError } from '../errors.ts'
import type { Routes } from './routes.ts'
import type { Session } from './session.ts'

/** The subset of `Session` that `Database` uses. */
export interface Connection extends Pick<Session, 'execute' | 'outcome' | 'routes' | 'close'> {
  /**
   * Reconnects with a new access token after the servers have rejected the old one. Absent if the token is fixed.
   *
   * Pass the `routes` on which the rejection occurred, so that a token is not renewed twice. If no new token is
   * available, the promise rejects with `refusal` or a more detailed error.
   */
  readonly renewed?: (routes: Routes, refusal: DecreeError) => Promise<void>
}
