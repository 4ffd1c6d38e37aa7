import { KeyChangeTag } from '../../proto/gen/decree/v1/store.tags.ts'
import { encodedBy } from '../../proto/wire/encode.ts'
import { advance, type Cursor, type HistoryWindow } from '../history/index.ts'
import { isInternalKey } from '../shared/sorted-keys.ts'
import { type PatchEntry, writeEntry, writeEntryFields } from '../store/index.ts'
import { type Batch, EncodedBatches } from './batch.ts'
import { KEY_COST_ROWS } from './change-block.ts'

/** Batches read from the history window, and the cursor at which to continue reading. */
export class HistoryBatches extends EncodedBatches {
  readonly next: Cursor

  constructor(batches: readonly Batch[], next: Cursor) {
    super(batches)
    this.next = next
  }
}

/** The state of a watch that reads from the `HistoryWindow`, the node's in-memory log of recent transactions. */
export interface HistoryReader {
  readonly prefix: string
  readonly wantsPrevious: boolean
  readonly cursor: Cursor
  /** Whether the client has received only part of the transaction at `cursor`. */
  readonly isOpen: boolean
}

interface OpenBatch extends Batch {
  readonly changes: Uint8Array[]
  more?: boolean
}

const ABSENT: PatchEntry = { revision: 0, version: 0, value: null }

/**
 * Reads the history, starting at `cursor`. Returns one batch for each transaction that changed a key under `prefix`.
 *
 * Reading stops after about `bytesMax` bytes or `rowsMax` rows, even in the middle of a transaction. The cost of the
 * read is added to `work.rows`.
 */
export function readHistory(
  window: HistoryWindow,
  { prefix, wantsPrevious, cursor, isOpen }: HistoryReader,
  { bytesMax, rowsMax }: { readonly bytesMax: number; readonly rowsMax: number },
  work: { rows: number },
): HistoryBatches {
  const batches: OpenBatch[] = []
  const batchOf = (revision: number): OpenBatch => {
    const last = batches.at(-1)
    if (last?.revision === revision) return last
    const batch = { revision, changes: [] }
    batches.push(batch)
    return batch
  }
  let bytes = 0
  let lastRevision = 0
  const next = advance(window, cursor, ({ key, before, after }) => {
    // If the client has received only part of a batch, it is waiting for the rest. Send a final part even if no more
    // keys match the prefix.
    if (isOpen && lastRevision === 0) batchOf(after.revision)
    lastRevision = after.revision
    work.rows += KEY_COST_ROWS
    if (key.startsWith(prefix) && !isInternalKey(key)) {
      const change = encodedBy((writer) => {
        writeEntryFields(writer, key, after)
        if (wantsPrevious) writeEntry(writer, KeyChangeTag.previous, '', before ?? ABSENT)
      })
      batchOf(after.revision).changes.push(change)
      bytes += change.length
      work.rows += 1
    }
    return bytes < bytesMax && work.rows < rowsMax
  })
  const last = batches.at(-1)
  if (last?.revision === lastRevision && next.skipped > 0) last.more = true
  return new HistoryBatches(batches, next)
}
