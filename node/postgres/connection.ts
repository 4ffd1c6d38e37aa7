import { setTimeout as pause } from 'node:timers/promises'
import type { Client } from 'pg'
import {
  ConnectionLost,
  describeDatabaseError,
  failureKindOf,
  isStatementMismatch,
  PostgresRejection,
  sqlStateOf,
} from './failures.ts'
import { type Statement, type Statements, storeIdOf } from './statements.ts'

export type Row = Readonly<Record<string, unknown>>

/** What this process knows about the database server. All connections to that server share this object. */
export interface ServerState {
  /**
   * True if a connection was lost or the server became read-only. Either event can indicate a failover, so the
   * configured address may now point to another server.
   */
  isLost: boolean
  /** Whether the next connection must check for a pooler that shares connections. */
  mayBeShared: boolean
  /** The files of the tables `meta` and `entries`, once a transaction has seen them. */
  files?: unknown
}

/** The id and address of the store that a connection expects to find. */
interface ExpectedStore {
  readonly store: string
  readonly address: string
}

/** A statement that overrides the default timeout. `query_timeout` is in ms. */
interface StatementWithTimeout {
  readonly name?: string
  readonly text: string
  readonly query_timeout: number
}

const CLOSE_MS_MAX = 1_000
/**
 * A keep-alive query is sent after this many ms of idle time, so that proxies and firewalls keep the connection open.
 */
const IDLE_MS_MAX = 2_000
/**
 * After this many ms of silence, a connection may be dead and is not reused. Keep-alive queries normally prevent such a
 * gap, but they stop while this process is suspended.
 */
const SILENT_MS_MAX = 5_000
/** The timeout for BEGIN, in ms. It can be short, because BEGIN takes no locks and reads no data. */
const BEGIN_MS_MAX = 2_000

/** The SQLSTATE code for a statement that was ignored because an earlier error had aborted the transaction. */
const IN_FAILED_TRANSACTION = '25P02'

/** A pipelined connection to the server: statements are sent without waiting for earlier results. */
export type Connection = ReturnType<typeof wrapClient>

/** Names a process of Decree that uses the same database and is below `level`, if the database reveals one. */
export async function findOutdated({ run, statements }: Connection, level: number): Promise<string | undefined> {
  const query = statements.findOutdated(level)
  const [row] = query === null ? [] : await run(query)
  return row && `the client of PostgreSQL's process ${row.pid}`
}

/** Wraps a `client` that is already connected. `acceptsWrites` is false if the server is currently read-only. */
export function wrapClient(
  client: Client,
  statements: Statements,
  server: ServerState,
  acceptsWrites: boolean,
  data: ExpectedStore,
) {
  let lastResponseMs = performance.now()
  let isProbed = false
  let isClosing = false
  /** The error that aborted the current transaction, if any. */
  let failure: unknown = null

  const lose = (): void => {
    if (!isClosing) server.isLost = true
  }
  // The server may close the connection at any time. Without a listener, the `error` event would crash the process.
  client.on('error', lose)

  const send = async (statement: Statement | string | StatementWithTimeout, values?: readonly unknown[]) => {
    const query = typeof statement === 'string' ? { text: statement } : statement
    try {
      const result = await client.query<Row>(
        values === undefined ? query : { ...query, values: values.map(statements.dialect.parameter) },
      )
      lastResponseMs = performance.now()
      return result
    } catch (error) {
      const state = sqlStateOf(error)
      if (state === null || failureKindOf(error) === 'lost') lose()
      server.mayBeShared ||= isStatementMismatch(error)
      if (state === null) throw new ConnectionLost(describeDatabaseError(error), { cause: error })
      // After one statement fails, the rest of the pipeline fails with an unhelpful "transaction is aborted". The
      // caller may see any of these failures first, so always throw the original error.
      if (state !== IN_FAILED_TRANSACTION) failure = error
      throw failure ?? error
    }
  }

  const run = async (
    statement: Statement | string | StatementWithTimeout,
    values?: readonly unknown[],
  ): Promise<readonly Row[]> => (await send(statement, values)).rows

  return {
    statements,
    acceptsWrites,
    run,
    /** Whether the connection can be reused. False if it may be broken, or if the database may have failed over. */
    get isUsable(): boolean {
      return !server.isLost && performance.now() - lastResponseMs < SILENT_MS_MAX
    },
    /**
     * Checks a result row to make sure that we are still talking to the right database. Throws if the store's id has
     * changed. Also throws if the server has become read-only, which can indicate a failover, or if the tables were restored.
     */
    check: ({ store, reading, files = server.files }: Row = {}): void => {
      if (reading === true && acceptsWrites) {
        lose()
        throw new ConnectionLost(`${data.address} no longer accepts writes`)
      }
      if (storeIdOf(store) !== data.store)
        throw new PostgresRejection('closed', `${data.address} now contains a different store. Reconnect to use it.`)
      server.files ??= files
      if (files === server.files) return
      // Only a new connection finds out whether the history has changed.
      lose()
      throw new ConnectionLost(`the tables in ${data.address} were replaced`)
    },
    /**
     * Sends an empty query if the connection has been idle for `IDLE_MS_MAX`. The connection has no keep-alive timer,
     * so this method must be called periodically.
     */
    keepAlive: (): void => {
      if (isProbed || performance.now() - lastResponseMs < IDLE_MS_MAX) return
      isProbed = true
      const endProbe = (): void => {
        isProbed = false
      }
      // A failure is reported through `isUsable`.
      run('').then(endProbe, endProbe)
    },
    /** Begins a transaction. The short timeout detects a dead connection without an extra round trip. */
    begin: (text: string): Promise<readonly Row[]> => run({ text, query_timeout: BEGIN_MS_MAX }),
    /** Commits the transaction. Throws if the server rolled it back instead, as it does after an error. */
    commit: async (): Promise<void> => {
      const { command } = await send('COMMIT')
      if (command !== 'COMMIT') throw failure ?? new Error(`the server answered COMMIT with ${command}`)
    },
    /** Rolls back the transaction, if one is open. */
    rollback: async (): Promise<void> => {
      try {
        await run('ROLLBACK')
      } catch (error) {
        // PostgreSQL only warns about this. CockroachDB reports an error, and old releases give it no specific code.
        if (!describeDatabaseError(error).includes('no transaction in progress')) throw error
      }
    },
    /** Closes the connection. Waits at most `CLOSE_MS_MAX` for the server to respond. */
    close: async (): Promise<void> => {
      isClosing = true
      await Promise.race([client.end(), pause(CLOSE_MS_MAX, undefined, { ref: false })])
      // Destroy the socket, because a half-open connection would keep the process alive.
      client.connection.stream.destroy()
    },
  }
}
