import type { DeclaredKey } from '../../../lang/ast.ts'
import { DecreeError } from '../../errors.ts'
import type { WatchBatch } from '../../watch/options.ts'
import type { Progress } from '../command-result.ts'
import type { Meter } from '../meter.ts'
import type { Copy } from './copy.ts'
import { ListingThrottle } from './listing-throttle.ts'
import { PendingRows } from './rows.ts'
import type { Source } from './source.ts'

export interface Reporter {
  readonly progress: Progress
  log(line: string): void
  problem(key: string, problem: string): void
}

/** Writes the parts of one watch, and shows the progress of large batches. */
export class PartWriter {
  /** Set when a record that does not fit has been written. */
  hasProblems = false
  /** The owners whose deletion has begun. Until it has finished, the copy has half of a transaction. */
  readonly halfDeleted = new Set<string>()
  readonly #source: Source
  readonly #copy: Copy
  readonly #keys: readonly DeclaredKey[]
  readonly #reporter: Reporter
  readonly #meter: Meter
  #rows: PendingRows
  /**
   * The updates made during a large batch, which are newer than `#rows`. PostgreSQL keeps every version of a row until
   * the commit, so writing a busy key again and again would take ever longer.
   */
  #held: PendingRows
  #throttle: ListingThrottle | undefined
  /** The number of records in the latest batch. */
  #records = 0
  #isMidBatch = false
  /** Clearing a large table is slow, so it waits until there is something to write. */
  #isClearDue = false

  constructor(source: Source, copy: Copy, keys: readonly DeclaredKey[], reporter: Reporter) {
    this.#source = source
    this.#copy = copy
    this.#keys = keys
    this.#reporter = reporter
    this.#meter = reporter.progress.meter('record', 'copied')
    this.#rows = this.#noRows()
    this.#held = this.#noRows()
  }

  #noRows(): PendingRows {
    return new PendingRows(this.#copy.layout.keys, this.#reporter.problem, this.#copy.layout.ignored)
  }

  async add({ first, last, reset, changes }: WatchBatch): Promise<void> {
    if (first && this.#isMidBatch && !reset) throw new DecreeError('unreachable', 'a batch of changes was interrupted')
    if (first) {
      this.#records = 0
      this.#throttle = last ? undefined : new ListingThrottle(() => this.#source.sampleRevision())
    }
    if (reset) {
      // Pending rows are older than the listing. Those of other tables will be repeated by the main watch.
      this.#rows = this.#noRows()
      this.#held = this.#noRows()
      this.#isClearDue = true
      this.halfDeleted.clear()
    }
    this.#isMidBatch = !last
    for (const change of changes) {
      if (change.beingDeleted) this.halfDeleted.add(change.key)
      else if (this.halfDeleted.size > 0) this.halfDeleted.delete(change.key)
      const isBusy = this.#throttle?.count(change.revision) && (change.version > 0n || change.value === null)
      const isHeld = isBusy || this.#held.has(change.key)
      if ((isHeld ? this.#held : this.#rows).add(change)) this.#records += 1
      if (this.#held.isTooLargeToHold) await this.flush()
      if (!this.#rows.isFull) continue
      await this.#writeRows()
      await this.#throttle?.rest()
    }
    if (last && !first) this.#reporter.progress.clear()
    if (!last) this.#meter(this.#records)
  }

  /** Writes all changes that have been added. */
  async flush(): Promise<void> {
    await this.#writeRows()
    this.#rows = this.#held
    this.#held = this.#noRows()
    await this.#writeRows()
  }

  async #writeRows(): Promise<void> {
    if (this.#isClearDue) {
      this.#reporter.log(`copying all records of ${this.#keys.map(({ name }) => name).join(', ')}`)
      await this.#copy.clear(this.#keys)
      this.#isClearDue = false
    }
    await this.#copy.write(this.#rows)
    this.hasProblems ||= this.#rows.hasProblems
    this.#rows = this.#noRows()
  }
}
