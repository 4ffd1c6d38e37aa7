import type { RowsQuery } from '../../proto/gen/decree/v1/store.ts'
import { SlicedWork } from '../../proto/util/sliced-work.ts'
import type { WorkClock } from '../../proto/util/time-budget.ts'
import { type Failure, failed } from '../codec/result.ts'
import { type ReadView, unlessLost } from '../store/index.ts'
import { type Page, PageReader } from './page-reader.ts'
import { PastState } from './past-state.ts'
import { queryBytes } from './query.ts'
import type { HistoryWindow } from './window.ts'

/** The services that `History` needs from its node. */
export interface HistoryHost {
  /** Runs a function in a later turn of the event loop. */
  soon(run: () => void): void
  /** Returns the current time on the clock that deadlines use. */
  nowMs(): number
  /** Returns a failure if the node's data must not be read, for example during a restore. Otherwise returns null. */
  rejection(): Failure | null
  readonly workClock?: WorkClock | undefined
}

/** A query that a node answers from its own data. */
export interface RowsRead {
  readonly query: RowsQuery
  /** The query waits until the node has caught up to this revision. */
  readonly revisionMin: number
  readonly deadlineMs: number
  /** Receives the query's result. It is called once, possibly before `History.read` returns. */
  respond(result: Page | Failure): void
}

/** Number of rows read per step, which is about a millisecond of work. */
const ROWS_PER_STEP = 1_000
/** We reconstruct a past state by undoing changes. Undoing this many changes takes about as long as reading one row. */
const CHANGES_PER_ROW = 4
/**
 * Rough cost estimates for the scheduler. Each step of a read costs `STEP_UNITS`, except the last, which costs
 * `READ_UNITS`.
 */
const STEP_UNITS = 128 * 1024
const READ_UNITS = 1_024
/** Maximum number of reads that run concurrently. Each running read can hold a page of results in memory. */
const ACTIVE_MAX = 64
/** The maximum memory that all pending queries may use together, in bytes. */
const QUERIES_BYTES_MAX = 32 * 2 ** 20
/** Limits on the states that are kept between pages. A changed key takes about 64 bytes. */
const KEPT_STATES_MAX = 64
const KEPT_KEYS_MAX = 256_000

/**
 * Serves reads at the current revision or a recent one. Each read runs in short steps, so that even a large read does
 * not block the node.
 */
export class History {
  readonly window: HistoryWindow
  readonly #view: ReadView
  readonly #host: HistoryHost
  readonly #rowsPerStep: number
  readonly #work: SlicedWork
  /** Reads that cannot start yet, because the node is behind or too many other reads are running. */
  readonly #waiting = new Set<RowsRead>()
  /** The states of unfinished scans, newest first. Without them, each page would undo the same changes again. */
  #kept: PastState[] = []
  #active = 0
  #queriesBytes = 0
  #hasEnded = false

  constructor(window: HistoryWindow, view: ReadView, host: HistoryHost, rowsAtOnce = ROWS_PER_STEP) {
    this.window = window
    this.#view = view
    this.#host = host
    this.#rowsPerStep = rowsAtOnce
    this.#work = new SlicedWork(undefined, undefined, (run) => host.soon(run), host.workClock)
  }

  /**
   * Starts recording history after `slot`. If the store is still busy merging decrees, `window.isOpen` stays false and
   * the caller must try again later.
   */
  open(slot: number, revision: number): void {
    if (this.mergePending()) this.window.open(slot, revision)
  }

  read(given: RowsRead): void {
    const bytes = queryBytes(given.query)
    if (this.#queriesBytes + bytes > QUERIES_BYTES_MAX) return given.respond(OVERLOADED)
    this.#queriesBytes += bytes
    const respond: RowsRead['respond'] = (result) => {
      this.#queriesBytes -= bytes
      given.respond(result)
    }
    const read = { ...given, respond }
    this.#waiting.add(read)
    this.#begin(read)
  }

  /** Starts any queued reads that can now proceed. Call this on every tick and whenever the node has merged decrees. */
  wake(): void {
    if (this.#kept.length > 0) this.#kept = this.#kept.filter(({ revision }) => revision >= this.window.start)
    for (const read of this.#waiting) this.#begin(read)
  }

  /**
   * Merges a limited number of pending rows into the store. Returns true when none are left.
   *
   * Call this before scanning. Otherwise the scan would merge the whole backlog in one go and block the event loop.
   */
  mergePending(): boolean {
    let rows = 0
    const budget = {
      isSpent: false,
      charge: (): boolean => {
        budget.isSpent = ++rows >= this.#rowsPerStep
        return budget.isSpent
      },
    }
    return this.#view.mergePending?.(budget) !== false
  }

  /** Stops serving reads. All pending and future reads fail. */
  end(): void {
    this.#hasEnded = true
    this.wake()
  }

  #begin(read: RowsRead): void {
    const failure = this.#failureOf(read)
    const isReady = this.#active < ACTIVE_MAX && this.window.isOpen && this.#view.revision >= read.revisionMin
    if (failure === null && !isReady) return
    this.#waiting.delete(read)
    if (failure !== null) return read.respond(failure)
    this.#active += 1
    const progress: Progress = { reader: null }
    const slice = (): number => {
      const result =
        this.#failureOf(read) ??
        unlessLost(
          () => this.#step(read.query, progress),
          () => LOST,
        )
      if (result === 'later') {
        this.#work.add(slice)
        return STEP_UNITS
      }
      this.#active -= 1
      if (result === 'waiting') this.#waiting.add(read)
      else read.respond(result)
      if (result !== 'waiting' && this.#active === ACTIVE_MAX - 1) this.#host.soon(() => this.wake())
      return READ_UNITS
    }
    this.#work.add(slice)
  }

  #failureOf({ deadlineMs }: RowsRead): Failure | null {
    if (this.#hasEnded) return failed('closed', 'this node is stopping.')
    return deadlineMs < this.#host.nowMs() ? TIMED_OUT : null
  }

  /**
   * Runs one step of a read. Returns the result if the read has finished, `later` if it needs another step, or
   * `waiting` if it must rejoin the queue and start over.
   */
  #step(query: RowsQuery, progress: Progress): Page | Failure | 'later' | 'waiting' {
    if (!this.mergePending()) return 'later'
    const { window } = this
    if (!window.isCurrent) return 'waiting'
    const isLatest = query.revision === 0
    if (query.revision > window.revision) return futureRevision(query.revision, window.revision)
    const rejection = progress.reader === null ? this.#host.rejection() : null
    if (rejection !== null) return rejection
    progress.reader ??= new PageReader(this.#stateAt(query.revision || window.revision, commonPrefix(query)), query)
    const { reader } = progress
    if (reader.state.isLost) return isLatest ? 'waiting' : compacted(query.revision, window.start)
    if (!reader.state.catchUp(this.#rowsPerStep * CHANGES_PER_ROW)) return 'later'
    const outcome = reader.read(this.#rowsPerStep)
    if (outcome === 'half deleted') return isLatest ? 'waiting' : halfDeleted(query.revision)
    if (outcome === 'later') return outcome
    this.#keep(reader)
    return reader
  }

  #stateAt(revision: number, prefix: string): PastState {
    const kept = this.#kept.find((state) => state.revision === revision && state.prefix === prefix)
    return kept && revision >= this.window.start ? kept : new PastState(this.window, this.#view, revision, prefix)
  }

  /** Keeps a page's state if another page follows. The least recently used states are dropped. */
  #keep({ state, more }: PageReader): void {
    const others = this.#kept.filter((other) => other !== state).slice(0, KEPT_STATES_MAX - 1)
    this.#kept = more ? [state] : []
    let keys = 0
    for (const other of others) {
      if (keys > KEPT_KEYS_MAX) break
      keys += other.changedKeys
      this.#kept.push(other)
    }
  }
}

interface Progress {
  reader: PageReader | null
}

const OVERLOADED: Failure = { ...failed('overloaded', 'too many reads are in progress'), retryAfterMs: 100 }
const LOST = failed('internal', 'a record that the request needs is damaged on every node')
const TIMED_OUT = failed('timeout', 'the deadline passed before this node had read the entries')

export function futureRevision(revision: number, current: number): Failure {
  return failed('future_revision', `revision ${revision} does not exist yet; the current revision is ${current}`)
}

function compacted(revision: number, start: number): Failure {
  return failed('compacted', `revision ${revision} is too old; the history of this node starts at revision ${start}`)
}

function halfDeleted(revision: number): Failure {
  return failed(
    'compacted',
    `revision ${revision} cannot be read, because a key with many owned keys was only partly deleted at that revision`,
  )
}

function commonPrefix({ ranges }: RowsQuery): string {
  let common = ranges[0]?.prefix ?? ''
  for (const { prefix } of ranges) while (!prefix.startsWith(common)) common = common.slice(0, -1)
  return common
}
