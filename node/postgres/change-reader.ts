import type { Connection, Row } from './connection.ts'
import type { Connector } from './connector.ts'
import { failureKindOf } from './failures.ts'
import type { Range } from './horizons.ts'
import { lazyConnection } from './lazy-connection.ts'
import { STRIPES } from './statements.ts'

/** A statement (see `Statements`) and its parameters. */
interface Query {
  readonly name: 'changes' | 'names' | 'range'
  /** The revisions to read, for `changes` and `names`. */
  readonly unseen?: readonly Range[]
  /** The row at which the previous page of `changes` ended. */
  readonly last?: Row | undefined
  /** The remaining parameters. */
  readonly values: readonly unknown[]
}

/** Maximum attempts per read in case of conflicts or broken connections. */
const TRIES_MAX = 10

/**
 * Runs the queries for watches, one at a time, on a dedicated connection. Each query reads a serializable snapshot. A
 * query must never wait for another application's transaction, which may stay open for hours.
 */
export type ChangeReader = ReturnType<typeof changeReader>

export function changeReader(connector: Connector) {
  const { horizons } = connector
  const lazy = lazyConnection(connector, false)
  /** Queued reads that have not started. */
  const waiting = new Map<string, ReturnType<typeof readWithRetries>>()
  let last: Promise<unknown> = Promise.resolve()

  /** Reads from a single snapshot. */
  const readOnce = async (query: Query) => {
    const connection = await lazy.get()
    const { floor } = horizons
    const { shown, collected, rows } = await readSnapshot(connection, query)
    connection.check(shown)
    return {
      horizon: horizons.from(shown, floor),
      /**
       * Changes up to this revision are no longer available. A client that missed any of them must reload the full
       * state.
       */
      forgotten: Math.max(Number(collected), horizons.since),
      rows,
    }
  }

  const readWithRetries = async (query: Query) => {
    for (let tries = 1; ; tries += 1) {
      try {
        return await readOnce(query)
      } catch (error) {
        const failure = failureKindOf(error)
        if (failure !== 'conflict') lazy.drop()
        if (failure === 'failed' || tries === TRIES_MAX) throw error
      }
    }
  }

  return {
    horizons,
    /** Runs a query. Throws if the database cannot be reached. */
    read: (query: Query): ReturnType<typeof readWithRetries> => {
      const shown = query.values.map((value) => (Buffer.isBuffer(value) ? value.toString('hex') : value))
      const name = `${query.name} ${query.unseen} ${shown.join(' ')}`
      const same = waiting.get(name)
      if (same !== undefined) return same
      const read = last.then(() => {
        waiting.delete(name)
        return readWithRetries(query)
      })
      // Let later callers share this read, because watches on the same prefix usually issue identical reads.
      waiting.set(name, read)
      last = read.catch(() => undefined)
      return read
    },
    close: async (): Promise<void> => {
      await last
      await lazy.close()
    },
  }
}

/** Returns a query's rows, with the results of `Statements.horizon` and `Statements.collected` in the same snapshot. */
async function readSnapshot(connection: Connection, { name, unseen, last, values }: Query) {
  const { beginReading, horizon, collected, stripes, [name]: statement } = connection.statements
  if (stripes !== undefined) {
    const rows = await connection.run(stripes[name], [...values, ...(unseen ? firstOfEachStripe(unseen, last) : [])])
    return { shown: rows[0], collected: rows[0]?.collected, rows: rows.filter(({ key }) => key !== null) }
  }
  const bounds = unseen ? [unseen.map(([from]) => from), unseen.map(([, to]) => to)] : []
  const [, [shown], [gone], rows] = await Promise.all([
    connection.begin(beginReading),
    connection.run(horizon),
    connection.run(collected),
    connection.run(statement, [...bounds, ...values]),
    connection.commit(),
  ])
  return { shown, collected: gone?.revision, rows }
}

/** Returns the revision from which to read each stripe. A stripe commits in order, so no upper bound is needed. */
function firstOfEachStripe(unseen: readonly Range[], last: Row | undefined): readonly number[] {
  const lastStripe = Number(last?.stripe ?? -1)
  return Array.from({ length: STRIPES }, (_, id) => {
    if (id === lastStripe) return Number(last?.revision)
    const ranges = id < lastStripe ? [] : unseen.filter(([, , stripe = id]) => stripe === id)
    return Math.min(Number.MAX_SAFE_INTEGER, ...ranges.map(([first]) => first))
  })
}
