import '../proto/transport/load-grpc.ts'

import { modulesInProcess } from './admin/modules/transports.ts'
import { checkObject, checkWaiting, invalid } from './arguments.ts'
import { type EmbeddedDatabase, openOwned } from './in-process/channel.ts'
import { LIMITS } from './limits.ts'
import { dialEngine, openEngine } from './postgres-engine.ts'
import type { NoteWarningsOption } from './program/note-warnings.ts'

export type { EmbeddedDatabase } from './in-process/channel.ts'

/** Options of `connectPostgres`. */
export interface PostgresOptions extends NoteWarningsOption {
  /** The schema that has the tables, or gets them. Each schema is a store of its own. Default `decree`. */
  readonly schema?: string
  /** Milliseconds until `connectPostgres` fails with `unreachable`. Default 5,000. */
  readonly timeoutMs?: number
  /** Receives warnings about the server, each a sentence. Default: they are discarded. */
  readonly warn?: (warning: string) => void
}

/** The library needs an address. It is only told in errors. */
const ADDRESS = 'postgres:5432'

/**
 * Opens a store in a PostgreSQL database: the API of `connect` without a cluster. `url` is
 * `postgres://user:password@host:port/database`. Programs run in this process, and each is one transaction of the database.
 * The first use creates the tables. An open store keeps the process alive: call `close`, or declare it with `await using`.
 *
 * Throws `DecreeError`: `unreachable` if there is no server, or if it is a standby; `not_allowed` if it refuses the user;
 * `invalid_argument` for an invalid address or option, and if the package `pg` is missing; `version_mismatch` for data that
 * newer software has written, and for a server that is too old.
 */
export async function connectPostgres(url: string, options: PostgresOptions = {}): Promise<EmbeddedDatabase> {
  const GIVEN = 'the options'
  checkWaiting(checkObject(options, GIVEN), GIVEN)
  if (typeof url !== 'string') throw invalid('the address of a PostgreSQL server is a string')
  const { schema, noteWarnings, timeoutMs = LIMITS.timeoutMs, warn = () => {} } = options
  const engine = await openEngine({ url, schema, connectMs: timeoutMs, warn })
  const modules = modulesInProcess((request) => engine.manageModules(request))
  const database = await openOwned({ servers: ADDRESS, timeoutMs, noteWarnings }, dialEngine(engine), () =>
    engine.stop(),
  )
  return Object.assign(database, { modules })
}
