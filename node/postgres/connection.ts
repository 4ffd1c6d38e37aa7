import { setTimeout as pause } from 'node:timers/promises'
import type { Client } from 'pg'
import { ConnectionLost, failureKindOf, PostgresRefusal, reasonOfFailure, sqlStateOf } from './failures.ts'
import { type Statement, type Statements, storeIdOf } from './statements.ts'

export type Row = Readonly<Record<string, unknown>>

/** State of the server that the address resolved to, shared by all connections to that server. */
export interface Server {
  /** A connection was lost or the server became read-only. The address may now point to another server. */
  isLost: boolean
  /** Whether `Connector.raise` has ensured that this server assigns revisions higher than any reported so far. */
  isRaised: boolean
}

/** The id and address of the store that a connection expects to find. */
interface Data {
  readonly store: string
  readonly address: string
}

/** A statement with a custom timeout in ms. */
interface Timed {
  readonly text: string
  readonly query_timeout: number
}

const CLOSE_MS_MAX = 1_000
/** Idle time after which a keep-alive query is sent, so that intermediaries keep the connection open, ms. */
const IDLE_MS_MAX = 2_000
/**
 * A connection that has received nothing for this many ms is not reused. Because of the keep-alive queries, such a gap
 * means that this process was suspended.
 */
const SILENT_MS_MAX = 5_000
/** The timeout for BEGIN, in ms. It can be short, because BEGIN takes no locks and reads no data. */
const BEGIN_MS_MAX = 2_000

/** The SQLSTATE code for a statement that was ignored because an earlier error had aborted the transaction. */
const ROLLED_BACK = '25P02'

/** A pipelined connection to the server: statements are sent without waiting for earlier results. */
export type Connection = ReturnType<typeof connectionBy>

/** Wraps a `client` that is already connected. `acceptsWrites` is false if the server is currently read-only. */
export function connectionBy(
  client: Client,
  statements: Statements,
  server: Server,
  acceptsWrites: boolean,
  data: Data,
) {
  let heardMs = performance.now()
  let [isProbed, isClosing] = [false, false]
  /** The error that aborted the current transaction, if any. */
  let failure: unknown = null

  const lose = (): void => {
    if (!isClosing) server.isLost = true
  }
  // The server may close the connection at any time. Without a listener, that would crash the process.
  client.on('error', lose)

  const send = async (statement: Statement | string | Timed, values?: readonly unknown[]) => {
    const query = typeof statement === 'string' ? { text: statement } : statement
    try {
      const result = await client.query<Row>(values === undefined ? query : { ...query, values: [...values] })
      heardMs = performance.now()
      return result
    } catch (error) {
      const state = sqlStateOf(error)
      if (state === null || failureKindOf(error) === 'lost') lose()
      if (state === null) throw new ConnectionLost(reasonOfFailure(error), { cause: error })
      // Always throw the error that aborted the transaction. The pipelined statements that follow it fail too, and the
      // caller may see their failures first.
      if (state !== ROLLED_BACK) failure = error
      throw failure ?? error
    }
  }

  const run = async (statement: Statement | string | Timed, values?: readonly unknown[]): Promise<readonly Row[]> =>
    (await send(statement, values)).rows

  return {
    statements,
    acceptsWrites,
    run,
    /**
     * Whether the connection can be reused. It cannot if it may be broken, or if the address may now point to another
     * server.
     */
    get isUsable(): boolean {
      return !server.isLost && performance.now() - heardMs < SILENT_MS_MAX
    },
    /**
     * Throws if the tables now belong to another store, or if the server has become read-only, in which case the data
     * may have moved to another server. In the row, `store` is the store id read from the tables, and `reading` is true
     * if the server is read-only.
     */
    check: ({ store, reading }: Row = {}): void => {
      if (reading === true && acceptsWrites) {
        lose()
        throw new ConnectionLost(`${data.address} no longer accepts writes`)
      }
      if (storeIdOf(store) === data.store) return
      throw new PostgresRefusal('closed', `${data.address} now contains a different store. Reconnect to use it.`)
    },
    /** Keeps an idle connection alive. Call it often. */
    keepAlive: (): void => {
      if (isProbed || performance.now() - heardMs < IDLE_MS_MAX) return
      isProbed = true
      const heard = (): void => {
        isProbed = false
      }
      // A failure is reported through `isUsable`.
      run('').then(heard, heard)
    },
    /** Begins a transaction, which doubles as a free liveness check of the connection. */
    begin: (text: string): Promise<readonly Row[]> => run({ text, query_timeout: BEGIN_MS_MAX }),
    /** Commits the transaction. Throws if the server rolled it back instead, as it does after an error. */
    commit: async (): Promise<void> => {
      const { command } = await send('COMMIT')
      if (command !== 'COMMIT') throw failure ?? new Error(`the server answered COMMIT with ${command}`)
    },
    /** Closes the connection without waiting for an unresponsive server. */
    close: async (): Promise<void> => {
      isClosing = true
      await Promise.race([client.end(), pause(CLOSE_MS_MAX, undefined, { ref: false })])
      // Destroy the socket, because a half-open connection would keep the process alive.
      client.connection.stream.destroy()
    },
  }
}
