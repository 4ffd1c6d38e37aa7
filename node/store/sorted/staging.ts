import { BlockBuilder, FIRST, REPLACEMENT, rowBytes, storedRow, TOMBSTONE } from '../format/block.ts'
import type { RowChange, Table } from '../tables.ts'
import type { Jobs } from './jobs.ts'
import { keyOf } from './key.ts'
import type { List } from './list.ts'
import type { Turns } from './turns.ts'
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
  readonly #jobs: Jobs
  readonly #turns: Turns

  constructor({ counts, liveBytes }: List, jobs: Jobs, turns: Turns) {
    this.totals = { counts: { ...counts }, liveBytes }
    this.#jobs = jobs
    this.#turns = turns
  }

  /** Passes the changes to `Jobs.stage`. If this rejects, the caller may add the same changes again. */
  async add(changes: readonly RowChange[], find: Version['find']): Promise<void> {
    const block = new BlockBuilder(Number.POSITIVE_INFINITY)
    for (const { table, key: keyInTable, value } of changes) {
      const key = keyOf(table, keyInTable)
      const stored = find(key)
      const storedBytes = stored === undefined || stored.kind === TOMBSTONE ? 0 : rowBytes(stored)
      const stagedBytes = this.#sizes.get(key.text)
      if (value === null && storedBytes === 0 && stagedBytes === undefined) continue
      const kind = value === null ? TOMBSTONE : stored === undefined ? FIRST : REPLACEMENT
      const row = storedRow(key.bytes, kind, value ?? NO_VALUE)
      const before = stagedBytes ?? storedBytes
      const after = value === null ? 0 : rowBytes(row)
      this.#sizes.set(key.text, after)
      this.totals.liveBytes += after - before
      this.totals.counts[table] += Math.sign(after) - Math.sign(before)
      this.rowBytes += rowBytes(row)
      block.add(row)
      // The lookup has read the old value, which can be much larger than the change.
      if (this.#turns.charge(storedBytes)) await this.#turns.pause()
    }
    this.#jobs.stage(block.finish())
  }
}
