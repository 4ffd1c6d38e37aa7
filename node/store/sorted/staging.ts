import type { RowChange, Table } from '../tables.ts'
import { BlockBuilder, FIRST, REPLACEMENT, rowBytes, storedRow, TOMBSTONE } from './block.ts'
import { keyOf } from './key.ts'
import type { List } from './list.ts'
import type { Version } from './version.ts'

const NO_VALUE = new Uint8Array()

/** The changes since the last complete commit. It looks up each key, to choose the row's kind and to keep exact totals. */
export class Staging {
  /** The list's totals after these changes. */
  readonly totals: { readonly counts: Record<Table, number>; liveBytes: number }
  /** The size of all encoded rows. */
  rowBytes = 0
  /** The size of each changed row, which is 0 if it is deleted. */
  readonly #sizes = new Map<string, number>()

  constructor({ counts, liveBytes }: List) {
    this.totals = { counts: { ...counts }, liveBytes }
  }

  /**
   * Yields blocks for `Jobs.stage`. A block ends after `readBytesMax` of old values, because a small change can replace a
   * large row. If this throws, the caller may pass the same changes again.
   */
  *encode(changes: readonly RowChange[], find: Version['find'], readBytesMax: number): Generator<Uint8Array> {
    let block = new BlockBuilder(Number.POSITIVE_INFINITY)
    let readBytes = 0
    for (const { table, key: keyInTable, value } of changes) {
      if (readBytes >= readBytesMax) {
        yield block.finish()
        block = new BlockBuilder(Number.POSITIVE_INFINITY)
        readBytes = 0
      }
      const key = keyOf(table, keyInTable)
      const stored = find(key)
      const storedBytes = stored === undefined || stored.kind === TOMBSTONE ? 0 : rowBytes(stored)
      readBytes += storedBytes
      const stagedBytes = this.#sizes.get(key.text)
      if (value === null && storedBytes === 0 && stagedBytes === undefined) continue
      const row = storedRow(
        key.bytes,
        value === null ? TOMBSTONE : stored === undefined ? FIRST : REPLACEMENT,
        value ?? NO_VALUE,
      )
      const before = stagedBytes ?? storedBytes
      const after = value === null ? 0 : rowBytes(row)
      this.#sizes.set(key.text, after)
      this.totals.liveBytes += after - before
      this.totals.counts[table] += Math.sign(after) - Math.sign(before)
      this.rowBytes += rowBytes(row)
      block.add(row)
    }
    yield block.finish()
  }
}
