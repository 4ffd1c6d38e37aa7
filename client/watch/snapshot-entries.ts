import { getHeapStatistics } from 'node:v8'
import { compareKeys } from '../../lang/value-operations.ts'
import type { KeyChange, WatchBatch } from '../../proto/gen/decree/v1/store.ts'
import { DecreeError } from '../errors.ts'
import { type Request, unexpectedResponse } from '../program/requests.ts'
import type { Connection } from '../session/connection.ts'
import { type Feed, openFeed } from './feed.ts'
import { BatchAssembler } from './parts.ts'

/** The limit on the estimated size of a snapshot in memory. Actual memory use is up to four times the estimate. */
export const SNAPSHOT_BYTES_MAX = Math.min(256 * 2 ** 20, Math.floor(getHeapStatistics().heap_size_limit / 8))
/** A snapshot times out if no entry arrives for this many ms. */
const SILENT_MS_MAX = 30_000

/** Collects the parts of a snapshot. */
export interface SnapshotSink<T> {
  /**
   * Returns the result after the last part. A key can occur several times or be deleted, and its last change wins. An error
   * cancels the snapshot.
   */
  add(part: WatchBatch): T | undefined
  /** Discards the parts so far, because the snapshot starts over. */
  clear(): void
}

/**
 * Returns a snapshot of all entries under `prefix`, in key order. Fails like `collectSnapshot`, or with `limit_exceeded` if the
 * entries are too large for the memory.
 */
export async function snapshotEntries(
  session: Pick<Connection, 'routes'>,
  request: Request,
  prefix: string,
): Promise<{ readonly revision: number; readonly entries: readonly KeyChange[] }> {
  const parts = new BatchAssembler()
  const add = (part: WatchBatch) => {
    const whole = parts.add(part)
    if (parts.bytes <= SNAPSHOT_BYTES_MAX) return whole
    throw new DecreeError('limit_exceeded', `the entries exceed ${Math.floor(SNAPSHOT_BYTES_MAX / 2 ** 20)} MiB`)
  }
  const { revision, changes } = await collectSnapshot(session, request, prefix, { add, clear: () => parts.clear() })
  return { revision, entries: [...changes].sort((a, b) => compareKeys(a.key, b.key)) }
}

/**
 * Passes a snapshot of all entries under `prefix` to `sink`. It is taken at some point after this function is called, by
 * starting a watch and reading its initial batch. Throws a DecreeError: `version_mismatch` if no server supports watches.
 */
export async function collectSnapshot<T>(
  session: Pick<Connection, 'routes'>,
  request: Request,
  prefix: string,
  sink: SnapshotSink<T>,
): Promise<T> {
  const response = await request({ text: '', parameters: [] })
  if (response.$case !== 'committed') throw unexpectedResponse('an empty program')
  const feed = openFeed(session)
  // A lagging node may serve a stale snapshot. The empty program above returned the cluster's current revision, so
  // retry until the snapshot has reached that revision.
  for (;;) {
    const { revision, result } = await firstBatch(feed, prefix, sink)
    if (revision >= response.value.revision) return result
    sink.clear()
  }
}

/** Starts a temporary watch and collects its initial batch, which contains all existing entries under `prefix`. */
function firstBatch<T>(feed: Feed, prefix: string, sink: SnapshotSink<T>): Promise<{ revision: number; result: T }> {
  return new Promise((resolve, reject) => {
    const stop = () => {
      clearTimeout(timer)
      feed.remove(id)
    }
    const end = (error: unknown) => {
      stop()
      reject(error)
    }
    const timer = setTimeout(() => {
      end(new DecreeError('timeout', `no node has sent any entry for ${SILENT_MS_MAX / 1_000} s`))
    }, SILENT_MS_MAX)
    const id = feed.add({
      prefix,
      after: 0,
      lineage: undefined,
      received: (part) => {
        try {
          if (part.again) sink.clear()
          const result = sink.add(part)
          // The time that the sink takes is not the node's silence.
          timer.refresh()
          if (result === undefined) return
          stop()
          resolve({ revision: part.revision, result })
        } catch (error) {
          end(error)
        }
      },
      progressed: () => {},
      interrupted: () => sink.clear(),
      end,
    })
  })
}
