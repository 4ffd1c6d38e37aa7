import { FIRST, rowBytes, storedRow } from '../format/block.ts'
import { forEachTable, type TableRow } from '../tables.ts'
import { keyBytesOf } from './key.ts'
import type { List } from './list.ts'
import type { RunWriter } from './run-writer.ts'
import type { Turns } from './turns.ts'
import type { Job } from './versions.ts'

/** Writes any number of rows as one run, without holding them in memory. The caller must call `close`. */
export class Loader {
  readonly #job: Job
  readonly #output: RunWriter
  readonly #turns: Turns
  readonly #save: (change: (list: List) => Partial<List>) => Promise<void>
  readonly #counts = { ...forEachTable(() => 0) }
  #liveBytes = 0

  constructor(
    job: Job,
    output: RunWriter,
    turns: Turns,
    save: (change: (list: List) => Partial<List>) => Promise<void>,
  ) {
    this.#job = job
    this.#output = output
    this.#turns = turns
    this.#save = save
  }

  /** The rows must be ordered by table and key, also across calls. Their keys must never have been stored. */
  async add(rows: Iterable<TableRow>): Promise<void> {
    const output = this.#output
    for (const { table, key, value } of rows) {
      const row = storedRow(keyBytesOf(table, key), FIRST, value)
      if (output.isFileFull(row)) await output.finishFile()
      output.add(row, FIRST)
      this.#counts[table] += 1
      this.#liveBytes += rowBytes(row)
      if (this.#turns.charge(rowBytes(row))) await this.#turns.pause(output)
    }
  }

  /** Makes the rows durable and visible. */
  async finish(): Promise<void> {
    await this.#output.finishFile()
    const { run } = this.#output
    await this.#save(({ runs, counts, liveBytes }) => ({
      runs: run.length > 0 ? [...runs, run] : runs,
      counts: forEachTable((table) => counts[table] + this.#counts[table]),
      liveBytes: liveBytes + this.#liveBytes,
      gaps: [],
    }))
  }

  /** Discards the rows unless `finish` has succeeded. Idempotent. */
  close(): void {
    this.#output.close()
    this.#job.end()
  }
}
