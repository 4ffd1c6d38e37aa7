import type { CompleteRestore } from '../codec/lineage.ts'
import { readLatestRestore } from './administration.ts'
import type { Row } from './connection.ts'
import type { Connector } from './connector.ts'
import { failureKindOf } from './failures.ts'
import { lazyConnection } from './lazy-connection.ts'
import type { ChangeQuery } from './ordering.ts'

/** Maximum attempts per read in case of conflicts or broken connections. */
const TRIES_MAX = 10

/** Makes a query for `changes` or `names` continue after the page `previous`, which is empty for the first page. */
export function pageAfter(previous: readonly Row[], query: ChangeQuery): ChangeQuery {
  // If there are stripes, they are read one after another.
  const last = previous.toSorted((a, b) => Number(a.stripe ?? 0) - Number(b.stripe ?? 0)).at(-1)
  return { ...query, last, values: [Number(last?.revision ?? 0), last?.key ?? Buffer.alloc(0), ...query.values] }
}

/**
 * Runs the queries for watches, one at a time, on a dedicated connection. Each query reads a serializable snapshot. A
 * query must never wait for another application's transaction, which may stay open for hours.
 */
export type ChangeReader = ReturnType<typeof changeReader>

export function changeReader(connector: Connector, onRestore: (restore: CompleteRestore | undefined) => void) {
  const { horizons } = connector
  const lazy = lazyConnection(connector, false)
  /** Queued reads that have not started. */
  const waiting = new Map<string, ReturnType<typeof readWithRetries>>()
  let last: Promise<unknown> = Promise.resolve()
  let lastCollected = 0

  /** Reads from a single snapshot. */
  const readOnce = async (query: ChangeQuery) => {
    const connection = await lazy.get()
    const { rows, horizon, collected } = await connection.ordering.readChanges(query)
    // A restore raises `collected`. A client must learn of it with the reset, or would mistake that for a long absence.
    if (collected !== lastCollected) onRestore(await readLatestRestore(connection))
    lastCollected = collected
    return {
      horizon,
      /**
       * Changes up to this revision are no longer available. A client that missed any of them must reload the full
       * state.
       */
      forgotten: collected,
      rows,
    }
  }

  const readWithRetries = async (query: ChangeQuery) => {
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
    read: (query: ChangeQuery): ReturnType<typeof readWithRetries> => {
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
