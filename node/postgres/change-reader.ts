import type { Connector } from './connector.ts'
import { failureKindOf } from './failures.ts'
import { lazyConnection } from './lazy-connection.ts'

type ReadStatementName = 'changes' | 'names' | 'range'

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
  const readOnce = async (name: ReadStatementName, values: readonly unknown[]) => {
    const connection = await lazy.get()
    const { beginReading, horizon, collected, [name]: statement } = connection.statements
    if (horizon === null || statement === null) throw new Error('this engine has no watches')
    const { floor } = horizons
    const [, [shown], [gone], rows] = await Promise.all([
      connection.begin(beginReading),
      connection.run(horizon),
      connection.run(collected),
      connection.run(statement, values),
      connection.commit(),
    ])
    connection.check(shown)
    return {
      horizon: horizons.from(shown, floor),
      /**
       * Changes up to this revision are no longer available. A client that missed any of them must reload the full
       * state.
       */
      forgotten: Math.max(Number(gone?.revision), horizons.since),
      rows,
    }
  }

  const readWithRetries = async (name: ReadStatementName, values: readonly unknown[]) => {
    for (let tries = 1; ; tries += 1) {
      try {
        return await readOnce(name, values)
      } catch (error) {
        const failure = failureKindOf(error)
        if (failure !== 'conflict') lazy.drop()
        if (failure === 'failed' || tries === TRIES_MAX) throw error
      }
    }
  }

  return {
    horizons,
    /** Runs the statement with the given name (see `Statements`). Throws if the database cannot be reached. */
    read: (statement: ReadStatementName, values: readonly unknown[]): ReturnType<typeof readWithRetries> => {
      const shown = values.map((value) => (Buffer.isBuffer(value) ? value.toString('hex') : value))
      const name = `${statement} ${shown.join(' ')}`
      const same = waiting.get(name)
      if (same !== undefined) return same
      const read = last.then(() => {
        waiting.delete(name)
        return readWithRetries(statement, values)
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
