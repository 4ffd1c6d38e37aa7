import '../proto/transport/load-grpc.ts'

import { modulesInProcess } from './admin/modules/transports.ts'
import { checkOptions, invalid } from './arguments.ts'
import { connectSession } from './connect.ts'
import { type EmbeddedDatabase, openOwned } from './in-process/channel.ts'
import { dialEngine, openEngine } from './in-process/postgres-engine.ts'
import { LIMITS } from './limits.ts'
import type { NoteWarningsOption } from './program/note-warnings.ts'
import type { CallTimeoutOption } from './session/connection.ts'

export type { EmbeddedDatabase } from './in-process/channel.ts'

/** Options for `connectPostgres`. */
export interface PostgresOptions extends NoteWarningsOption, CallTimeoutOption {
  /**
   * The PostgreSQL schema for the store's tables. Missing tables are created there. Each schema is a separate store.
   * Default `decree`.
   */
  readonly schema?: string
  /** The connection timeout in milliseconds, after which `connectPostgres` fails with `unreachable`. Default 5,000. */
  readonly timeoutMs?: number
  /** Receives one-sentence warnings about the server. By default they are discarded. */
  readonly warn?: (warning: string) => void
}

/** A dummy server address, because the client requires one. It appears only in error messages. */
const ADDRESS = 'postgres:5432'

/**
 * Opens a store in a PostgreSQL database. The store has the same API as a connection to a Decree cluster. `url` has the
 * form `postgres://user:password@host:port/database`. Programs run in this process, each as one PostgreSQL transaction.
 * The tables are created on first use.
 *
 * An open store keeps the process alive, so either call `close` or declare the store with `await using`.
 *
 * Throws `DecreeError`:
 * - `unreachable` if there is no server, or if the server is a standby.
 * - `not_allowed` if the server rejects the user.
 * - `invalid_argument` if `url` or an option is invalid, or if the `pg` package is missing.
 * - `version_mismatch` if the data was written by a newer version of Decree, or if the server is too old.
 */
export async function connectPostgres(url: string, options: PostgresOptions = {}): Promise<EmbeddedDatabase> {
  checkOptions(options, { schema: true, timeoutMs: true, warn: true, noteWarnings: true, callTimeoutMs: true })
  if (typeof url !== 'string') throw invalid('the address of a PostgreSQL server must be a string')
  const { schema, noteWarnings, callTimeoutMs, timeoutMs = LIMITS.timeoutMs, warn = () => {} } = options
  const engine = await openEngine({ url, schema, connectMs: timeoutMs, warn })
  const modules = modulesInProcess(
    (request) => engine.manageModules(request),
    async (given, act) => {
      const session = await connectSession({ ...given, servers: ADDRESS }, undefined, dialEngine(engine))
      return act(session).finally(() => session.close())
    },
  )
  return openOwned({ servers: ADDRESS, timeoutMs, noteWarnings, callTimeoutMs }, dialEngine(engine), modules, () =>
    engine.stop(),
  )
}
