import { maxKey } from '../../lang/keys.ts'
import { memoize } from '../../lang/lru.ts'
import { KeyChangeTag } from '../../proto/gen/decree/v1/store.tags.ts'
import { encodedBy } from '../../proto/wire/encode.ts'
import { epochAt } from '../../proto/wire/epochs.ts'
import { FIRST_USER_KEY, prefixUpperBound, successorKey } from '../shared/sorted-keys.ts'
import { type Batch, EncodedBatches, type Progress, type StreamedWatch, type WatchDetail } from '../watch/index.ts'
import { type ChangeReader, pageAfter } from './change-reader.ts'
import type { Row } from './connection.ts'
import type { Horizon, Range, SeenChanges } from './horizons.ts'
import { endsRange, toBytes, toName, writeState } from './rows.ts'

/** Maximum number of rows per query. A larger set of changes is read and sent in several chunks. */
const ROWS_MAX = 1_000

/**
 * A client's watch on a key prefix. After each complete batch of changes, the client has a consistent view of the keys.
 *
 * Reading a large batch takes several queries, and transactions can commit between them. To keep the view consistent,
 * the batch ends with everything that has changed since the first query.
 */
export type PostgresWatch = ReturnType<typeof postgresWatch>

/**
 * Creates a watch. `after` is the last revision that the client has seen. Pass 0 to receive all entries first, or null
 * for future changes only. `wake` is called when the watch has data to send, and `failed` is called if a read fails.
 *
 * If the store has not reached `after`, or has it in another `epoch`, the watch starts with all entries, unless it is `exact`.
 */
export function postgresWatch(
  prefix: string,
  after: number | null,
  reader: ChangeReader,
  failed: (error: unknown) => void,
  wake: () => void,
  { exact, epoch }: WatchDetail = {},
) {
  let chunk: Batch | null = null
  let isReading = false
  /** Whether anything has changed since the last read. */
  let isDue = false
  /** Wakes the watch; null if it is not waiting for changes. */
  let stopWaiting: (() => void) | null = null
  let isClosed = false
  /** The changes that the client has been sent. Null while it needs all entries. */
  let known: SeenChanges | null = null

  /** Reads the page of changes with `unseen` revisions that follows the page `previous`. */
  const changesIn = (unseen: readonly Range[], previous: readonly Row[] = []) => {
    const range = [toBytes(maxKey(prefix, FIRST_USER_KEY)), prefixUpperBound(toBytes(prefix))]
    return reader.read(pageAfter(previous, { name: 'changes', unseen, values: [...range, ROWS_MAX] }))
  }

  /**
   * Yields one batch with all changes that are new to the client, and returns a record of what the client has now seen.
   * An empty batch is skipped unless `sendIfEmpty` is set.
   *
   * Returns null if the client needs tombstones that have already been dropped, or if the revision `claimed` is not in
   * this history. The caller must then resend all entries.
   */
  async function* changes(
    before: SeenChanges,
    sendIfEmpty: boolean,
    claimed = 0,
  ): AsyncGenerator<Batch, SeenChanges | null> {
    let seen = before
    for (let isBegun = sendIfEmpty; ; isBegun = true) {
      const first = await changesIn(seen.unseen)
      const { horizon, rows } = first
      const isForeign = claimed > 0 && epoch !== undefined && epoch !== epochAt(reader.horizons.epochs ?? [], claimed)
      if (seen.ended < first.forgotten || claimed >= horizon.unassigned || isForeign) return null
      if (rows.length < ROWS_MAX) {
        if (rows.length > 0 || isBegun) yield { ...batchOf(horizon.ended, rows), merged: rows.length > 0 }
        return horizon
      }
      let page = first
      while (page.rows.length > 0 && !isClosed) {
        yield { ...batchOf(horizon.ended, page.rows), merged: true, more: true }
        if (page.rows.length < ROWS_MAX) break
        page = await changesIn(seen.unseen, page.rows)
        if (seen.ended < page.forgotten) return null
      }
      seen = horizon
    }
  }

  /**
   * Yields all watched entries as one batch, and returns a record of what the client has now seen.
   *
   * A very slow read can miss concurrent deletions, because their tombstones are eventually dropped. In that case, the
   * result is null and the caller must start over.
   */
  async function* entries(): AsyncGenerator<Batch, SeenChanges | null> {
    let from: Buffer | null = toBytes(maxKey(prefix, FIRST_USER_KEY))
    let since: Horizon | null = null
    let again = true
    while (from !== null && !isClosed) {
      const values: readonly unknown[] = [from, prefixUpperBound(toBytes(prefix)), ROWS_MAX]
      const { horizon, rows } = await reader.read({ name: 'range', values })
      since ??= horizon
      yield { ...batchOf(since.ended, rows), reset: true, more: true, again }
      again = false
      const last = rows.at(-1)
      from = last === undefined || endsRange(rows, ROWS_MAX) ? null : toBytes(successorKey(toName(last.key)))
    }
    return since === null ? null : yield* changes(since, true)
  }

  async function* follow(): AsyncGenerator<Batch, void> {
    // A client that only wants future changes is treated as having seen everything so far.
    const now = async (): Promise<SeenChanges> => (await changesIn([])).horizon
    known = after === null ? await now() : after === 0 ? null : reader.horizons.knownAt(after)
    if (known !== null) known = yield* changes(known, true, exact ? 0 : (after ?? 0))
    while (!isClosed) {
      if (known === null) {
        known = yield* entries()
        continue
      }
      if (!isDue) {
        await new Promise<void>((resolve) => {
          stopWaiting = resolve
        })
        stopWaiting = null
      }
      isDue = false
      if (!isClosed) known = yield* changes(known, false)
    }
  }

  const chunks = follow()
  const readChunk = (): void => {
    isReading = true
    chunks.next().then(
      ({ value, done }) => {
        isReading = false
        if (done === true || isClosed) return
        chunk = value
        wake()
      },
      (error: unknown) => {
        if (!isClosed) failed(error)
      },
    )
  }
  /** Makes the watch check for new changes. Call this whenever a watched key may have changed. */
  const poll = (): void => {
    isDue = true
    stopWaiting?.()
  }
  return {
    prefix,
    sharingKey: prefix,
    /** The client has been sent all changes up to this revision. */
    get revision(): number {
      return known?.ended ?? 0
    },
    /** The stream never has to wait for this watch, because it reports the lowest `revision` of its watches. */
    isBehind: false,
    effort: 0,
    poll,
    /**
     * Call this instead of `poll` if no watched key has changed up to `horizon`. Without it, a quiet watch would seem to
     * have missed the tombstones of other keys.
     */
    skipTo: (horizon: SeenChanges): void => {
      if (stopWaiting !== null && !isDue) known = horizon
    },
    close: (): void => {
      isClosed = true
      poll()
    },
    read: (): Progress => {
      const next = chunk
      chunk = null
      // Prefetch another chunk while the caller sends this one.
      if (!isReading && !isClosed) readChunk()
      return next === null ? 'idle' : encodeOnce(next)
    },
  } satisfies StreamedWatch & Record<string, unknown>
}

function batchOf(revision: number, rows: readonly Row[]): Batch {
  return { revision, changes: changesOf(rows) }
}

const changesOf = memoize((rows: readonly Row[]) => rows.map(changeOf))
const encodingsOf = memoize((_changes: Batch['changes']) => new Map<string, EncodedBatches>())

/**
 * Watches that have shared a read also share its encoding, which a stream then sends only once. A client may combine
 * such watches, which is safe because the read has given them the same horizon.
 */
function encodeOnce(batch: Batch): EncodedBatches {
  const { changes, ...fields } = batch
  const key = JSON.stringify(fields)
  const encoded = encodingsOf(changes).get(key) ?? new EncodedBatches([batch])
  encodingsOf(changes).set(key, encoded)
  return encoded
}

/** Encodes a row as a `KeyChange` message. */
function changeOf(row: Row): Uint8Array {
  return encodedBy((writer) => {
    writer.uint32(KeyChangeTag.key).string(toName(row.key))
    writeState(writer, row)
  })
}
