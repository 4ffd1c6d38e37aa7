import { setTimeout as pause } from 'node:timers/promises'
import type { Client } from 'pg'
import { ConnectionLost, failureKindOf, PostgresRefusal, reasonOfFailure, sqlStateOf } from './failures.ts'
import { type Statement, type Statements, storeIdOf } from './statements.ts'

export type Row = Readonly<Record<string, unknown>>

/** The server that the address has led to. All connections made to it share this, so what one learns, all know. */
export interface Server {
  /** A connection was lost, or the server has become read-only. The address may lead to another one by now. */
  isLost: boolean
  /** Whether the revisions of its transactions are above all that were told. */
  isRaised: boolean
}

/** The data that is expected, and where it is. */
interface Data {
  readonly store: string
  readonly address: string
}

/** A statement with a time of its own in which the server must answer, ms. */
interface Timed {
  readonly text: string
  readonly query_timeout: number
}

const CLOSE_MS_MAX = 1_000
/** How long a connection may be idle before it is used to show the machines on its way that it is needed, ms. */
const IDLE_MS_MAX = 2_000
/** A connection from which nothing was heard for so long is not used again, ms: this process was suspended. */
const SILENT_MS_MAX = 5_000
/** How long the server may take to begin a transaction, ms. This needs no lock and no data. */
const BEGIN_MS_MAX = 2_000

/** The server has rolled back the transaction after an error, and executes nothing until the client knows. */
const ROLLED_BACK = '25P02'

/** A connection to the server. Statements are sent at once, without waiting for the results of earlier ones. */
export type Connection = ReturnType<typeof connectionBy>

/** `client` is connected. `acceptsWrites`: false if the server is read-only now. */
export function connectionBy(
  client: Client,
  statements: Statements,
  server: Server,
  acceptsWrites: boolean,
  data: Data,
) {
  let heardMs = performance.now()
  let [isProbed, isClosing] = [false, false]
  /** Why the present transaction can only be rolled back, if it can. */
  let failure: unknown = null

  const lose = (): void => {
    if (!isClosing) server.isLost = true
  }
  // The server may end the connection at any time. Without a listener, the process would end, too.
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
      // The statements behind one that has failed fail as well, and the caller may learn of them first.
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
    /** Whether the next transaction can be expected to reach the server to which the address leads. */
    get isUsable(): boolean {
      return !server.isLost && performance.now() - heardMs < SILENT_MS_MAX
    },
    /**
     * Throws if the tables were replaced by those of another store, or if the server has become read-only: then the data
     * may have moved to another one. `row` has `store` as read from the tables, and `reading`.
     */
    check: ({ store, reading }: Row = {}): void => {
      if (reading === true && acceptsWrites) {
        lose()
        throw new ConnectionLost(`${data.address} accepts no writes any more`)
      }
      if (storeIdOf(store) === data.store) return
      throw new PostgresRefusal('closed', `${data.address} has other data than before. Connect anew to use it.`)
    },
    /** Keeps an idle connection alive. Call it often. */
    keepAlive: (): void => {
      if (isProbed || performance.now() - heardMs < IDLE_MS_MAX) return
      isProbed = true
      const heard = (): void => {
        isProbed = false
      }
      // What is wrong is known by `isUsable` then.
      run('').then(heard, heard)
    },
    /** Begins a transaction. That shows at no cost whether the connection still leads to a server. */
    begin: (text: string): Promise<readonly Row[]> => run({ text, query_timeout: BEGIN_MS_MAX }),
    /** Ends a transaction. Throws if it was rolled back instead, as the server does after an error. */
    commit: async (): Promise<void> => {
      const { command } = await send('COMMIT')
      if (command !== 'COMMIT') throw failure ?? new Error(`the server answered COMMIT with ${command}`)
    },
    /** A server that does not react is not waited for. */
    close: async (): Promise<void> => {
      isClosing = true
      await Promise.race([client.end(), pause(CLOSE_MS_MAX, undefined, { ref: false })])
      // Otherwise a connection without another end would keep the process alive.
      client.connection.stream.destroy()
    },
  }
}
