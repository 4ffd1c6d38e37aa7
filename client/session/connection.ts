import type { DecreeError } from '../errors.ts'
import type { CallOptions } from './call.ts'
import type { Routes } from './routes.ts'
import type { Session } from './session.ts'

/** The subset of `Session` that `Database` uses. */
export interface Connection
  extends Pick<Session, 'execute' | 'outcome' | 'routes' | 'life' | 'cancelWrites' | 'close'> {
  /**
   * Reconnects with a new access token after the servers have rejected the old one. If no new token is available,
   * throws `rejection` or a more detailed error. This method is absent if the token cannot change.
   *
   * Pass the `routes` that the failed request used. Requests that fail on the same `routes` share a single renewal.
   */
  readonly renewed?: ((routes: Routes, rejection: DecreeError) => Promise<void>) | undefined
}

/** Sets the default deadline of a connection's calls. */
export interface CallTimeoutOption {
  /** The `timeoutMs` of calls that do not specify one. It does not limit `lock` and `elect`. Default 5,000. */
  readonly callTimeoutMs?: number | undefined
}

/** Returns `options` with `timeoutMs` as the default deadline. */
export function withTimeout<T extends CallOptions>(options: T | undefined, timeoutMs: number | undefined) {
  return timeoutMs === undefined || options?.timeoutMs !== undefined ? options : ({ ...options, timeoutMs } as T)
}

/** Returns a view of `connection` whose requests have `timeoutMs` as their default deadline. */
export function withDefaultTimeout(connection: Connection, timeoutMs: number): Connection {
  return {
    execute: (program, mayWrite, options) => connection.execute(program, mayWrite, withTimeout(options, timeoutMs)),
    outcome: (request, options) => connection.outcome(request, withTimeout(options, timeoutMs)),
    get routes() {
      return connection.routes
    },
    renewed: connection.renewed?.bind(connection),
    life: connection.life,
    cancelWrites: () => connection.cancelWrites(),
    close: () => connection.close(),
  }
}
