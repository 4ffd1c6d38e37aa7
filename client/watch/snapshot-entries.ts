import { getHeapStatistics } from 'node:v8'
import { compareKeys } from '../../lang/value-operations.ts'
import type { KeyChange } from '../../proto/gen/decree/v1/store.ts'
import { DecreeError } from '../errors.ts'
import { type Request, unexpectedResponse } from '../program/requests.ts'
import type { Connection } from '../session/connection.ts'
import { type Feed, openFeed } from './feed.ts'
import { BatchAssembler, type WholeBatch } from './parts.ts'

/** The limit on a snapshot's estimated size. Actual memory use is about four times the estimate. */
const BYTES_MAX = Math.min(256 * 2 ** 20, Math.floor(getHeapStatistics().heap_size_limit / 8))
/** A snapshot times out if no entry arrives for this many ms. */
const SILENT_MS_MAX = 30_000

/**
 * Returns a snapshot of all entries under `prefix`, in key order, taken at some point after this function is called.
 * The snapshot is obtained by starting a watch and reading its initial batch. Throws a DecreeError: `limit_exceeded` if
 * the entries are too large, or `version_mismatch` if no server supports watches.
 */
export async function snapshotEntries(
  session: Pick<Connection, 'routes'>,
  request: Request,
  prefix: string,
): Promise<{ readonly revision: number; readonly entries: readonly KeyChange[] }> {
  const response = await request({ text: '', parameters: [] })
  if (response.$case !== 'committed') throw unexpectedResponse('an empty program')
  const feed = openFeed(session)
  // A lagging node may serve a stale snapshot. The empty program above returned the cluster's current revision, so
  // retry until the snapshot has reached that revision.
  for (;;) {
    const { revision, changes } = await firstBatch(feed, prefix)
    if (revision < response.value.revision) continue
    return { revision, entries: [...changes].sort((a, b) => compareKeys(a.key, b.key)) }
  }
}

/** Starts a temporary watch and returns its initial batch, which contains all existing entries under `prefix`. */
function firstBatch(feed: Feed, prefix: string): Promise<WholeBatch> {
  const parts = new BatchAssembler()
  return new Promise((resolve, reject) => {
    const stop = () => {
      clearTimeout(timer)
      feed.remove(id)
    }
    const end = (error: DecreeError) => {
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
        timer.refresh()
        const whole = parts.add(part)
        if (whole !== undefined) {
          stop()
          resolve(whole)
        } else if (parts.bytes > BYTES_MAX) {
          end(new DecreeError('limit_exceeded', `the entries exceed ${Math.floor(BYTES_MAX / 2 ** 20)} MiB`))
        }
      },
      progressed: () => {},
      interrupted: () => parts.clear(),
      end,
    })
  })
}
