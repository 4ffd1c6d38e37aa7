import type { Lock } from '../../../client/index.ts'
import { clockMs } from '../../support/clock.ts'
import { ownCpuTimeUs } from '../cpu-time.ts'
import { closedLoop } from './closed-loop.ts'
import {
  type Answer,
  type Driver,
  FailedCall,
  groups,
  KEYS_PER_BATCH,
  type Operation,
  type WatchListener,
} from './driver.ts'
import type { Keys } from './keys.ts'
import { ANY, INCREMENTED, NOTHING, UNCHANGED, UNREAD } from './ledger.ts'
import { NumbersLog } from './numbers-log.ts'
import { Pacer } from './pacer.ts'
import { type CounterWorkload, chooseOperation, type Stride, type Workload } from './workloads.ts'

/** The callers' measurements since the previous call to `look`. */
export interface LoadSample {
  /** The latency of each successful call. */
  readonly latenciesMs: Float64Array
  /**
   * A flat list with three numbers per successful call: its revision, start time and end time. The times come from
   * `clockMs`. The list is empty unless `Task.keepsTimes` is set.
   */
  readonly times: Float64Array
  /** CPU time since the process started, in microseconds. */
  readonly processorUs: number
}

/** Identifies one of several load processes. */
export interface ProcessIndex {
  /** The zero-based index of the process. */
  readonly index: number
  readonly of: number
}

/** Describes the load that the callers should generate. */
export interface Task {
  readonly workload: Workload | CounterWorkload
  /** The total number of callers across all processes. */
  readonly callers: number
  /** Total calls per second across all processes. Default: no limit. */
  readonly rate?: number
  /** Whether latency is measured from the actual start of a call, instead of the start that `rate` schedules. */
  readonly isTimedFromCall?: boolean
  readonly keepsTimes?: boolean
}

/** The results of the callers' operations, which `Ledger` checks for consistency. */
export interface LoadResults {
  /** The successful operations as a flat array, with `FIELDS` elements per operation. */
  readonly operations: Float64Array
  /**
   * The writes with an unknown outcome, as a flat list of (key index, value id) pairs. The value id is `ANY` if the
   * written value is unknown.
   */
  readonly unknownWrites: readonly number[]
  /** Number of failed calls by error code. */
  readonly failures: ReadonlyMap<string, number>
}

/** Statistics for the watches in one load process, covering the time since the previous sample. */
export interface WatchSample {
  /** The total number of changes across all watches. */
  readonly changes: number
  readonly batches: number
  readonly mergedBatches: number
  /** When each revision reached the slowest watch, as a flat list of (revision, `clockMs` timestamp) pairs. */
  readonly arrivals: Float64Array
  /** All watches have received everything up to this revision. */
  readonly revision: number
}

/** How many batches of keys `fill` and `readBack` process concurrently. */
const BATCH_CONCURRENCY = 16
const EVERY_KEY: Stride = { first: 0, step: 1 }

/** The callers and watches of one process. */
export class Load {
  readonly #driver: Driver
  readonly #keys: Keys
  readonly #processIndex: ProcessIndex
  #lock: Lock | undefined
  #lastNumber = 0
  #lastTransaction = 0
  #isRunning = false
  #pacer: Pacer | null = null
  readonly #latenciesMs = new NumbersLog()
  readonly #operations = new NumbersLog()
  readonly #times = new NumbersLog()
  #keepsTimes = false
  #isTimedFromCall = false
  #unknownWrites: number[] = []
  #failures = new Map<string, number>()
  #running: Promise<void> = Promise.resolve()
  /** An error thrown by a caller. */
  #thrown: { readonly error: unknown } | null = null
  /** For each watch, the revision up to which it has received all changes. */
  #watched = new Float64Array(0)
  /** The lowest revision in `#watched`, and the number of watches at that revision. */
  #slowest = { revision: 0, count: 0 }
  readonly #arrivals = new NumbersLog()
  #batches = { changes: 0, batches: 0, mergedBatches: 0 }

  constructor(driver: Driver, keys: Keys, place: ProcessIndex) {
    this.#driver = driver
    this.#keys = keys
    this.#processIndex = place
  }

  /** Writes initial values to the keys below index `to` that are assigned to this process. */
  async fill(to: number): Promise<void> {
    const { index, of } = this.#processIndex
    let next = index * KEYS_PER_BATCH
    await closedLoop(BATCH_CONCURRENCY, async () => {
      if (next >= to) return false
      const first = next
      next += of * KEYS_PER_BATCH
      await this.#driver.fill(first, Math.min(first + KEYS_PER_BATCH, to))
      return true
    })
  }

  /** Acquires a lock for this process. */
  async lock(ttlMs: number): Promise<void> {
    this.#lock = await this.#driver.lock?.(`process ${this.#processIndex.index}`, ttlMs)
  }

  /** Releases the lock, and returns whether it was held until now. */
  async unlock(): Promise<boolean> {
    const wasKept = this.#lock?.signal.aborted === false
    await this.#lock?.release()
    return wasKept
  }

  /** Starts this process's share of the callers. If a caller throws an error, `look` and `stop` rethrow it. */
  start({ workload, callers, rate, isTimedFromCall = false, keepsTimes = false }: Task): void {
    this.#isRunning = true
    this.#keepsTimes = keepsTimes
    this.#isTimedFromCall = isTimedFromCall
    const { index, of } = this.#processIndex
    const own = Array.from({ length: callers }, (_, n) => n).filter((n) => n % of === index)
    const strides = own.map((first) => (this.#driver.ownKeys ? { first, step: callers } : EVERY_KEY))
    this.#pacer = rate === undefined || own.length === 0 ? null : new Pacer((rate * own.length) / callers)
    this.#running = closedLoop(own.length, (caller) => this.#call(workload, strides[caller] ?? EVERY_KEY))
    this.#running.catch((error: unknown) => {
      this.#thrown = { error }
    })
  }

  look(): LoadSample {
    if (this.#thrown !== null) throw this.#thrown.error
    const latenciesMs = this.#latenciesMs.take()
    const times = this.#times.take()
    return { latenciesMs, times, processorUs: ownCpuTimeUs() }
  }

  /** Stops the callers, waits for their last responses, and returns the results since `start`. */
  async stop(): Promise<LoadResults> {
    this.#isRunning = false
    this.#pacer?.stop()
    await this.#running
    const results = {
      operations: this.#operations.take(),
      unknownWrites: this.#unknownWrites,
      failures: this.#failures,
    }
    this.#unknownWrites = []
    this.#failures = new Map()
    return results
  }

  /** Reads the keys with indexes in [`from`, `to`). Returns the numeric id of each value (see `Keys`). */
  async readBack(from: number, to: number): Promise<Float64Array> {
    const numbers = new Float64Array(to - from)
    const all = groups(from, to)
    await closedLoop(BATCH_CONCURRENCY, async () => {
      const { value: group = [], done = false } = all.next()
      const [first = 0] = group
      if (!done) numbers.set(await this.#driver.readBack(first, first + group.length), first - from)
      return !done
    })
    return numbers
  }

  /** Starts `count` watches on all keys, and resolves once they are all established. */
  async watch(count: number): Promise<void> {
    if (this.#driver.watch === undefined) throw new Error('Watches are not measured with this system.')
    this.#watched = new Float64Array(count)
    this.#slowest = { revision: 0, count }
    await this.#driver.watch(count, this.#received)
  }

  lookAtWatches(): WatchSample {
    const look = { ...this.#batches, arrivals: this.#arrivals.take(), revision: this.#slowest.revision }
    this.#batches = { changes: 0, batches: 0, mergedBatches: 0 }
    return look
  }

  readonly #received: WatchListener = (watch, revision, changes, isMerged) => {
    const wasSlowest = this.#watched[watch] === this.#slowest.revision
    this.#watched[watch] = revision
    this.#batches.changes += changes
    this.#batches.batches += 1
    if (isMerged) this.#batches.mergedBatches += 1
    if (!wasSlowest || --this.#slowest.count > 0) return
    const least = this.#watched.reduce((one, other) => Math.min(one, other))
    this.#slowest = { revision: least, count: this.#watched.reduce((count, each) => count + Number(each === least), 0) }
    this.#arrivals.push(least)
    this.#arrivals.push(clockMs())
  }

  /** Makes one call to the system under test. Resolves with false once the load has been stopped. */
  #call(workload: Workload | CounterWorkload, stride: Stride): Promise<boolean> {
    if (this.#pacer === null) return this.#callDue(workload, stride, performance.now())
    return this.#pacer
      .turn()
      .then(
        (dueMs) =>
          this.#isRunning && this.#callDue(workload, stride, this.#isTimedFromCall ? performance.now() : dueMs),
      )
  }

  /**
   * Makes the call scheduled for `dueMs` and records its result. Uses `then`, because `await` would add overhead to
   * every call.
   */
  #callDue(workload: Workload | CounterWorkload, stride: Stride, dueMs: number): Promise<boolean> {
    const number = this.#uniqueId(++this.#lastNumber)
    const operation = chooseOperation(workload, this.#keys, stride, number)
    const calledMs = this.#keepsTimes ? clockMs() : 0
    return this.#driver.perform(operation).then(
      (answer) => {
        if (this.#keepsTimes) for (const value of [answer.revision ?? 0, calledMs, clockMs()]) this.#times.push(value)
        this.#recordSuccess(operation, number, answer)
        this.#latenciesMs.push(performance.now() - dueMs)
        return this.#isRunning
      },
      (error: unknown) => {
        this.#recordFailure(operation, number, error)
        return this.#isRunning
      },
    )
  }

  /** Returns an id that is unique across all load processes, provided that `count` is unique within this process. */
  #uniqueId(count: number): number {
    return count * this.#processIndex.of + this.#processIndex.index
  }

  #recordSuccess(operation: Operation, number: number, answer: Answer): void {
    const { revision, read = UNREAD, second = UNREAD } = answer
    const transaction = this.#uniqueId(++this.#lastTransaction)
    // The consistency check orders each key's operations by revision. If the database reports no revisions, use the
    // transaction id instead. We test such databases with one caller per key, so each key's ids are in execution order.
    const at = revision ?? transaction
    switch (operation.type) {
      case 'read':
        return this.#recordOperation(at, transaction, operation.key, read, NOTHING)
      case 'increment':
      case 'get-and-put':
        return this.#recordOperation(at, transaction, operation.key, read, read + 1)
      case 'update':
        return this.#recordOperation(at, transaction, operation.key, read, answer.isUnchanged ? UNCHANGED : INCREMENTED)
      case 'transfer': {
        const { from, to, amount } = operation
        const isDone = read >= amount
        this.#recordOperation(at, transaction, from, read, isDone ? read - amount : NOTHING)
        if (isDone) this.#recordOperation(at, transaction, to, second, second + amount)
        return
      }
      default:
        return this.#recordOperation(at, transaction, operation.key, read, number)
    }
  }

  #recordOperation(revision: number, transaction: number, key: number, read: number, written: number): void {
    this.#operations.push(revision)
    this.#operations.push(transaction)
    this.#operations.push(key)
    this.#operations.push(read)
    this.#operations.push(written)
  }

  /** Records `error` if it is a `FailedCall`. Otherwise rethrows it to abort the benchmark. */
  #recordFailure(operation: Operation, number: number, error: unknown): void {
    if (!(error instanceof FailedCall)) throw error
    this.#failures.set(error.code, (this.#failures.get(error.code) ?? 0) + 1)
    if (!error.isUnknown || operation.type === 'read') return
    if (operation.type === 'transfer') this.#unknownWrites.push(operation.from, ANY, operation.to, ANY)
    else this.#unknownWrites.push(operation.key, 'value' in operation || 'piece' in operation ? number : ANY)
  }
}
