import type { DeclaredKey } from '../../../lang/ast.ts'
import { Rate } from '../../admin/rate.ts'
import { countText } from '../../admin/words.ts'
import { DecreeError } from '../../errors.ts'
import type { WatchBatch } from '../../watch/options.ts'
import { isSameCluster, parsePosition } from '../../watch/position.ts'
import type { Progress } from '../command-result.ts'
import type { Archives } from './archives.ts'
import type { Copy } from './copy.ts'
import { ListingPace } from './listing-pace.ts'
import { PendingRows } from './rows.ts'
import type { Source } from './source.ts'

/** Transactions that arrive within this time share a commit. */
const COMMIT_INTERVAL_MS = 100

export interface Reporter {
  readonly progress: Progress
  log(line: string): void
  problem(key: string, problem: string): void
}

/**
 * Applies the source's changes to the copy, and yields the revision after each commit. Every commit is a state that the
 * cluster has had. After an error, the caller must roll back.
 *
 * Returns when `module` is outdated. The transaction then stays open for the next version, which may declare more keys.
 */
export async function* follow(
  source: Source,
  module: Source['module'],
  copy: Copy,
  archives: Archives,
  reporter: Reporter,
): AsyncGenerator<bigint> {
  const { keys, unloaded } = copy.layout
  /** Before this revision, the tables may disagree with each other. */
  let consistentFrom = 0n
  // A new declaration needs only its own records. The other tables then catch up with it.
  if (copy.position !== '0')
    for (const declared of unloaded) consistentFrom = await load(source, declared, copy, reporter)
  const stop = new AbortController()
  const parts = source.watch(keys, copy.position, stop.signal)
  const writer = new PartWriter(source, copy, keys, reporter)
  let next = parts.next()
  let dueMs = 0
  let isListing = false
  let awaitsCorrection = false
  try {
    for (;;) {
      const { value: part } = await next
      next = parts.next()
      // The next iteration handles the error.
      next.catch(() => undefined)
      await writer.add(part)
      isListing ||= part.reset
      if (!part.last) continue
      if (isListing) {
        // This may be a new cluster. Keep the old copy until the cluster has the module, and has finished any restore.
        await source.loadModule()
        if (writer.records === 0 && source.readsFile && isOtherCluster(copy.position, part.position))
          throw new DecreeError('unreachable', 'the cluster is a new one without records, so the old copy is kept')
        consistentFrom = await source.sampleRevision()
        isListing = false
      }
      if (part.revision < consistentFrom || (await settlesBefore(next, dueMs))) continue
      consistentFrom = await archives.reconcile(part.revision, () => writer.flush())
      if (part.revision < consistentFrom) continue
      await writer.flush()
      const rejection = await copy.retryRejected()
      if (rejection !== undefined) {
        if (awaitsCorrection) throw rejection
        consistentFrom = await source.sampleRevision()
      }
      awaitsCorrection = rejection !== undefined
      if (awaitsCorrection) continue
      // A record that does not fit may come from a version that the next poll would find too late.
      if (writer.hasProblems && !source.readsFile) await source.loadModule()
      writer.hasProblems = false
      await copy.advance(part, source.currentAtMs(part.revision))
      if (source.module !== module) return
      await copy.commit()
      dueMs = performance.now() + COMMIT_INTERVAL_MS
      yield part.revision
    }
  } finally {
    stop.abort()
  }
}

/** Copies the records of one declaration, and returns the revision of that state. */
async function load(source: Source, declared: DeclaredKey, copy: Copy, reporter: Reporter): Promise<bigint> {
  const writer = new PartWriter(source, copy, [declared], reporter)
  // The listing of a lagging node can be older than the copy's position, so the main watch would skip some changes.
  let needed = 0n
  let reached = 0n
  for await (const part of source.watch([declared], '0')) {
    if (part.reset || needed === 0n) needed = await source.sampleRevision()
    await writer.add(part)
    reached = part.revision
    if (part.last && reached >= needed) break
  }
  await writer.flush()
  return reached
}

function isOtherCluster(before: string, now: string): boolean {
  return before !== '0' && !isSameCluster(parsePosition(before), parsePosition(now))
}

function settlesBefore(promise: Promise<unknown>, untilMs: number): Promise<boolean> | false {
  const leftMs = untilMs - performance.now()
  if (leftMs <= 0) return false
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, leftMs, false)
    const settled = () => {
      clearTimeout(timer)
      resolve(true)
    }
    promise.then(settled, settled)
  })
}

/** Writes the parts of one watch, and shows the progress of large batches. */
class PartWriter {
  readonly #source: Source
  readonly #copy: Copy
  readonly #keys: readonly DeclaredKey[]
  readonly #reporter: Reporter
  readonly #rate = new Rate()
  #rows: PendingRows
  #pace: ListingPace | undefined
  #isMidBatch = false
  /** Clearing a large table is slow, so it waits until there is something to write. */
  #isClearDue = false
  /** The number of records in the latest batch. */
  records = 0
  /** Set when a record that does not fit has been written. */
  hasProblems = false

  constructor(source: Source, copy: Copy, keys: readonly DeclaredKey[], reporter: Reporter) {
    this.#source = source
    this.#copy = copy
    this.#keys = keys
    this.#reporter = reporter
    this.#rows = new PendingRows(copy.layout.keys, reporter.problem)
  }

  async add({ first, last, reset, changes }: WatchBatch): Promise<void> {
    const { progress } = this.#reporter
    if (first && this.#isMidBatch && !reset) throw new DecreeError('unreachable', 'a batch of changes was interrupted')
    if (first) {
      this.records = 0
      this.#pace = last ? undefined : new ListingPace(() => this.#source.sampleRevision())
    }
    if (reset) {
      // Pending rows are older than the listing. Those of other tables will be repeated by the main watch.
      this.#rows = new PendingRows(this.#copy.layout.keys, this.#reporter.problem)
      this.#isClearDue = true
    }
    this.#isMidBatch = !last
    for (const change of changes) {
      if (this.#rows.add(change)) this.records += 1
      this.#pace?.count(change.revision)
      if (!this.#rows.isFull) continue
      await this.flush()
      await this.#pace?.rest()
    }
    if (last && !first) progress.clear()
    if (!last && this.#rate.sample(this.records))
      progress.show(`${countText(this.records, 'record')} copied, ${Math.round(this.#rate.perSecond)} per second`)
  }

  async flush(): Promise<void> {
    if (this.#isClearDue) {
      this.#reporter.log(`copying all records of ${this.#keys.map(({ name }) => name).join(', ')}`)
      await this.#copy.clear(this.#keys)
      this.#isClearDue = false
    }
    await this.#copy.write(this.#rows)
    this.hasProblems ||= this.#rows.hasProblems
    this.#rows = new PendingRows(this.#copy.layout.keys, this.#reporter.problem)
  }
}
