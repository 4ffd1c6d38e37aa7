import { CALL_OPTIONS, checkFlag, checkOptions, invalid, type OptionNames } from './arguments.ts'
import { withCallerStack } from './caller-stack.ts'
import { type Change, type ChangeOf, Changes } from './change/queue.ts'
import { Collection } from './collection/collection.ts'
import type { Schema } from './collection/schema.ts'
import { UntrackedUse } from './collection/untracked.ts'
import { countKeys, readEntryAt, scanPages } from './history/entries.ts'
import type { ReadOptions } from './history/options.ts'
import type { DeclaredChange, Explicit, GeneratedKey, OtherKey, TypedPrefix, Writable } from './key.ts'
import { load } from './load/load.ts'
import type { LiteralEntry, LoadEntries, LoadOptions, LoadProgress, TypedEntries } from './load/options.ts'
import { elect, type Leader, type LeaderOptions, leaders } from './lock/election.ts'
import { type Lock, lock, tryLock } from './lock/lock.ts'
import type { LockOptions } from './lock/options.ts'
import type { LockStore } from './lock/place.ts'
import {
  CHANGE_OPTIONS,
  COUNT_OPTIONS,
  LOAD_OPTIONS,
  PUT_OPTIONS,
  READ_OPTIONS,
  RUN_OPTIONS,
  SCAN_OPTIONS,
} from './option-names.ts'
import { type DryRunOption, type DryRunResult, decodeDryRun, requestText } from './program/dry-run.ts'
import { checkKeys, Entries } from './program/entries.ts'
import { callText, definedArguments, type ModuleProgram, withProgramName } from './program/named.ts'
import { NOTE_WARNINGS, type NoteWarningsOption } from './program/note-warnings.ts'
import {
  encodeProgram,
  explainUnused,
  mayWrite,
  type Parameters,
  type Program,
  type RunOptions,
} from './program/program.ts'
import { createRequester, programOf, type Request, stateOf } from './program/requests.ts'
import { type CallResult, decodeConclusion, decodeResponse, type Ended, type Result } from './program/result.ts'
import {
  type CountOptions,
  checkRange,
  decodeEntry,
  type KeysOptions,
  type ScanEntry,
  type ScanKey,
  type ScanOptions,
  withoutValue,
} from './program/scan.ts'
import { traced } from './program/spans.ts'
import { type ChangeOptions, checkTtlOption, type PutOptions } from './program/ttl.ts'
import type { CallOptions } from './session/call.ts'
import { type CallTimeoutOption, type Connection, withDefaultTimeout, withTimeout } from './session/connection.ts'
import { parseRequestId } from './session/unknown-outcomes.ts'
import type { Transaction } from './transaction/attempt.ts'
import { ConflictQueues, getMany, transact } from './transaction/transact.ts'
import { decodeValue, type Input, type Storable, type StorableParameters, type Value } from './value.ts'
import { iterate } from './watch/iterate.ts'
import { iterateLive, type LiveResult } from './watch/live.ts'
import type { LiveOptions } from './watch/live-query.ts'
import type { WatchBatch, WatchOptions } from './watch/options.ts'
import { Watches } from './watch/watches.ts'

/**
 * A connection to a cluster, created by `connect`. A process can share one `Database` among all its concurrent calls.
 */
export class Database implements AsyncDisposable {
  readonly #session: Connection
  readonly #entries: Entries
  readonly #changes: Changes
  readonly #conflicts = new ConflictQueues()
  readonly #untracked = new UntrackedUse()
  readonly #watches: Watches
  readonly #noteWarnings: boolean
  readonly #callTimeoutMs: number | undefined
  /**
   * The database operations that locks use. They bypass tracing, because a lock keeps renewing itself long after the
   * call that acquired it has returned.
   */
  readonly #lockStore: LockStore

  /** A cleanup callback that runs at the end of `close`, for example to shut down an embedded store. */
  readonly #onClosed: () => Promise<void>

  /** @internal */
  constructor(
    connection: Connection,
    afterwards = async () => {},
    options: NoteWarningsOption & CallTimeoutOption = {},
  ) {
    const { noteWarnings = true, callTimeoutMs } = options
    const session = callTimeoutMs === undefined ? connection : withDefaultTimeout(connection, callTimeoutMs)
    this.#noteWarnings = noteWarnings
    this.#callTimeoutMs = callTimeoutMs
    this.#session = session
    this.#onClosed = afterwards
    this.#lockStore = {
      run: (text, parameters, options) =>
        this.#run(text, parameters, { reads: false, noteWarnings: false, ...options }),
      outcome: (requestId, options) => this.#outcome(requestId, options),
      watch: (prefix, options) => this.watch(prefix, options),
      life: session.life,
    }
    this.#watches = new Watches(session)
    this.#entries = new Entries(createRequester(session, noteWarnings))
    this.#changes = new Changes(createRequester(session, noteWarnings))
  }

  /**
   * Runs a program as one transaction. The program runs exactly once, even if the request is sent several times.
   *
   * Call `run(template, options)` with a `program` template, or `run(text, parameters, options)` with source text. With
   * the option `reads: false`, the result leaves out the values that the program has read.
   *
   * Throws `DecreeError` on failure. An `abort` in the program is not a failure: it produces a result with the status
   * `aborted`.
   *
   * `run<number>(…)` types the result's `value` as `number` without checking it. A second type argument, as in
   * `run<number, string>(…)`, types the `value` of an aborted result.
   *
   * With `dryRun: true`, nothing is committed, and the result lists the writes that the program would make.
   * `Tried` is a type parameter only so that mocks of this method need not support dry runs.
   */
  run<Tried extends DryRunResult>(program: Program, options: RunOptions & DryRunOption): Promise<Tried>
  run<Tried extends DryRunResult>(text: string, parameters: object, options: RunOptions & DryRunOption): Promise<Tried>
  run<Returned extends Value = Value, Aborted extends Value = Returned>(
    program: Program,
    options?: RunOptions,
  ): Promise<Result<Returned, Aborted>>
  run<P extends object>(text: string, parameters: StorableParameters<P>, options?: RunOptions): Promise<Result>
  run<Returned extends Value = Value, Aborted extends Value = Returned, P extends object = Parameters>(
    text: string,
    parameters?: StorableParameters<P>,
    options?: RunOptions,
  ): Promise<Result<Returned, Aborted>>
  run(program: Program | string, second?: Parameters | RunOptions, third?: RunOptions): Promise<Result | DryRunResult> {
    const isText = typeof program === 'string'
    const text = isText ? program : program?.text
    if (typeof text !== 'string') {
      return Promise.reject(invalid('a program must be text or a template'))
    }
    if (!isText && third !== undefined)
      return Promise.reject(invalid('with a template, the options are the second argument'))
    const parameters = isText ? (second as Parameters | undefined) : program.parameters
    const options = isText ? third : (second as RunOptions | undefined)
    return this.#checkedCall('run', options, RUN_OPTIONS, () => this.#runOrTry(text, parameters, options), text)
  }

  /**
   * Calls a stored program by name, such as `bank.transfer`, as one transaction. The program runs exactly once, even if
   * the request is sent several times.
   *
   * `program` can also be a `ModuleProgram` generated by the `client types` command. Such a program includes its source
   * code, so it does not need to be deployed.
   *
   * `args` maps parameter names to values. An undefined argument counts as omitted.
   *
   * `call<string>(…)` types the returned value as `string` without checking it.
   *
   * Throws `DecreeError` on failure. An `abort` in the program is not a failure: it produces a result with the status
   * `aborted`.
   */
  call<Tried extends DryRunResult>(
    program: string | ModuleProgram,
    args: object,
    options: CallOptions & DryRunOption,
  ): Promise<Tried>
  call<Returned = Value>(
    program: string | ModuleProgram,
    args?: object,
    options?: CallOptions & NoteWarningsOption,
  ): Promise<CallResult<Returned>>
  async call(
    program: string | ModuleProgram,
    args: object = {},
    options?: CallOptions,
  ): Promise<CallResult | Result | DryRunResult> {
    const text = callText(program)
    const parameters = definedArguments(args)
    return await this.#checkedCall('call', options, RUN_OPTIONS, () => this.#runOrTry(text, parameters, options), text)
  }

  /**
   * Returns the value of a key, or null if the key does not exist. To read a past value, pass a revision as the `at`
   * option. `get<User>(key)` types the value as `User` without checking it. Throws `DecreeError` on failure.
   */
  get<T = Value>(key: GeneratedKey<T>, options?: ReadOptions): Promise<T | null>
  get(key: string, options?: ReadOptions): Promise<Value>
  get<T extends Value>(key: string, options?: ReadOptions): Promise<T | null>
  get(key: string, options?: ReadOptions): Promise<Value> {
    return this.#checkedCall('get', options, READ_OPTIONS, () =>
      options?.at === undefined ? this.#entries.get(key, options) : this.#getAt(key, options),
    )
  }

  /**
   * Reads up to 3,000 keys from one consistent snapshot, and returns their values as a `Map` in key order. Missing keys
   * are omitted. `getMany<User>(keys)` types the values as `User` without checking them. Throws `DecreeError`.
   */
  getMany<T = Value>(keys: Iterable<GeneratedKey<T>>, options?: CallOptions): Promise<ReadonlyMap<string, T>>
  getMany(keys: Iterable<string>, options?: CallOptions): Promise<ReadonlyMap<string, Value>>
  getMany<T extends Value>(keys: Iterable<string>, options?: CallOptions): Promise<ReadonlyMap<string, T>>
  async getMany(keys: Iterable<string>, options?: CallOptions): Promise<ReadonlyMap<string, Value>> {
    const list = checkKeys(keys)
    return this.#checkedCall('getMany', options, CALL_OPTIONS, () =>
      getMany(this.#entries, (work) => this.#transact(work, options), list, options),
    )
  }

  /** Returns whether a key exists. Throws `DecreeError`. */
  has(key: string, options?: CallOptions): Promise<boolean> {
    return this.#checkedCall('has', options, CALL_OPTIONS, () => this.#entries.has(key, options))
  }

  /**
   * Sets the value of a key; null deletes the key. Returns the revision of the write. Throws `DecreeError`.
   *
   * With `ttlMs`, the key is deleted after that time, unless it is overwritten in the meantime. With `owner`, it is
   * deleted together with the owner key. A put with neither option makes the key permanent.
   */
  put<K extends GeneratedKey<unknown>>(
    key: K,
    value: Writable<K['~value']>,
    options?: PutOptions,
  ): Promise<{ readonly revision: bigint }>
  put<T>(key: OtherKey, value: Storable<T>, options?: PutOptions): Promise<{ readonly revision: bigint }>
  put(key: OtherKey, value: Input, options?: PutOptions): Promise<{ readonly revision: bigint }>
  put(key: string, value: Input, options?: PutOptions): Promise<{ readonly revision: bigint }> {
    return this.#checkedCall('put', options, PUT_OPTIONS, () => this.#entries.put(key, value, options))
  }

  /**
   * Deletes a key, and returns whether it existed. Deleting a missing key is not an error. The result omits the
   * `existed` field if the access token does not grant read access to the key. Throws `DecreeError`.
   */
  delete(key: string, options?: CallOptions): Promise<{ readonly revision: bigint; readonly existed?: boolean }> {
    return this.#checkedCall('delete', options, CALL_OPTIONS, () => this.#entries.delete(key, options))
  }

  /**
   * Makes a key expire `ttlMs` milliseconds from now, or makes it permanent if `ttlMs` is null. The value is unchanged,
   * but watches report the key as changed. Returns false if the key does not exist. Throws `DecreeError`.
   */
  touch(key: string, ttlMs: number | null, options?: CallOptions): Promise<boolean> {
    return this.#checkedCall('touch', options, CALL_OPTIONS, () => this.#entries.touch(key, ttlMs, options))
  }

  /**
   * Iterates over the entries whose keys start with `prefix`, in key order. The empty prefix selects all keys. The
   * options can limit and reverse the range, and omit the values.
   *
   * Entries are fetched on demand, one page at a time, and `timeoutMs` applies to each page. Each page is a consistent
   * snapshot, but later pages may see newer data: the scan picks up writes to keys that it has not reached yet. With
   * `at`, all pages come from the same snapshot.
   *
   * The iteration throws `DecreeError`, such as `invalid_argument` for an invalid `prefix`, `after` or `limit`.
   */
  scan<T = Value>(prefix: TypedPrefix<T>, options?: ScanOptions): AsyncGenerator<ScanEntry<T>, void, undefined>
  scan(prefix: string, options?: ScanOptions): AsyncGenerator<ScanEntry, void, undefined>
  scan(prefix: string, options: KeysOptions): AsyncGenerator<ScanKey, void, undefined>
  scan<T extends Value>(prefix: string, options?: ScanOptions): AsyncGenerator<ScanEntry<T>, void, undefined>
  async *scan(
    prefix: string,
    options: ScanOptions | KeysOptions = {},
  ): AsyncGenerator<ScanEntry | ScanKey, void, undefined> {
    checkOptions(options, SCAN_OPTIONS)
    checkRange(prefix, options)
    const { timeoutMs, signal, keysOnly } = options
    const ask = createRequester(this.#session)
    const request: Request = (program) => this.#call('scan', () => ask(program, { timeoutMs, signal }))
    for await (const { entries } of scanPages(request, prefix, options)) {
      for (const entry of entries) yield keysOnly ? withoutValue(entry) : decodeEntry(entry)
    }
  }

  /**
   * Counts the keys that start with `prefix`. Throws `DecreeError`.
   *
   * Normally the server counts the keys in one snapshot and returns only the total. If the server keeps no history, the
   * library scans the keys page by page instead. Concurrent writes can then affect the count.
   */
  async count(prefix: string, options: CountOptions = {}): Promise<number> {
    checkOptions(options, COUNT_OPTIONS)
    checkRange(prefix, options)
    return this.#call('count', () => countKeys(this.#session, prefix, options))
  }

  /**
   * Returns the current revision. Pass the revision as the `at` option of several reads to make them all see the same
   * state, or as the `after` option of a watch to receive all later changes. Throws `DecreeError` on failure.
   */
  async revision(options?: CallOptions): Promise<bigint> {
    checkOptions(options, CALL_OPTIONS)
    return this.#call(
      'revision',
      async () => stateOf(await this.#session.execute(programOf('', {}), false, options)).at,
    )
  }

  /**
   * Watches all keys that start with `prefix`. The empty prefix selects all keys. The watch starts with this call, so
   * no later change is missed.
   *
   * Each batch contains the changes of one transaction, and batches arrive in revision order. The library reconnects
   * automatically, and keeps waiting if no node responds. After a long interruption, or if the reader is slow, several
   * transactions arrive as one batch, which is marked `merged` or `reset`. To resume a watch later, even in another
   * process, pass the `revision` of the last batch as `after`. With `after`, the first batch arrives even if nothing
   * has changed. Use the option `parts` if a batch may not fit into memory.
   *
   * The watch stops when the iteration does. Iterating over the same object again restarts the watch from its original
   * starting revision.
   *
   * The iteration throws a `DecreeError` with one of these codes:
   * - `invalid_argument` if `prefix` or `after` is invalid.
   * - `cancelled` if `signal` is aborted.
   * - `closed` if the database is closed.
   * - `version_mismatch` if no server supports watches.
   */
  watch<T = Value>(prefix: TypedPrefix<T>, options?: WatchOptions): AsyncIterable<WatchBatch<T>>
  watch(prefix: string, options?: WatchOptions): AsyncIterable<WatchBatch>
  watch<T extends Value>(prefix: string, options?: WatchOptions): AsyncIterable<WatchBatch<T>>
  watch(prefix: string, options: WatchOptions = {}): AsyncIterable<WatchBatch> {
    return iterate(this.#watches, prefix, options)
  }

  /**
   * Yields a read-only program's result, and yields it again whenever it changes. Takes a text or a template, like `run`.
   *
   * The subscription starts and stops with the iteration. Its first result includes all writes that were acknowledged
   * before. Results never go backwards, but intermediate ones can be skipped. During an outage the iteration waits, and
   * `onStatus` reports that the result is stale.
   *
   * An `abort` is a result. The iteration throws a `DecreeError` if a run fails, or with one of these codes:
   * - `invalid_argument` if the program can write, or calls `uuid()`.
   * - `limit_exceeded` if there are too many live queries, or if this one reads too many keys.
   * - `cancelled`, `closed` or `version_mismatch`, as for `watch`.
   */
  live<Returned = Value>(program: Program, options?: LiveOptions): AsyncIterable<LiveResult<Returned>>
  live<Returned = Value, P extends object = Parameters>(
    text: string,
    parameters?: StorableParameters<P>,
    options?: LiveOptions,
  ): AsyncIterable<LiveResult<Returned>>
  live(program: Program | string, second?: Parameters | LiveOptions, third?: LiveOptions): AsyncIterable<LiveResult> {
    const { live } = this.#watches
    return typeof program === 'string'
      ? iterateLive(live, () => ({ text: program, parameters: second as Parameters | undefined }), third)
      : iterateLive(live, () => ({ ...program }), second as LiveOptions | undefined)
  }

  /** Like `live`, with the arguments of `call`. A deployment of the program's module runs the query again. */
  liveCall<Returned = Value>(
    program: string | ModuleProgram,
    args?: object,
    options?: LiveOptions,
  ): AsyncIterable<LiveResult<Returned>>
  liveCall(program: string | ModuleProgram, args: object = {}, options?: LiveOptions): AsyncIterable<LiveResult> {
    const describe = () => ({ text: callText(program), parameters: definedArguments(args) })
    return iterateLive(this.#watches.live, describe, options)
  }

  /**
   * Updates a key with a function. `change` reads the current value, passes it to `next`, and writes the result. If the
   * key was written in the meantime, `change` starts over after a random backoff. `next` may therefore be called
   * several times, but only one result is written. Concurrent changes to one key over the same connection are queued
   * and do not conflict with each other.
   *
   * `next` receives null if the key does not exist, and returns null to delete it. `next` may be async. A number that
   * replaces a stored float stays a float, including inside lists and maps. `change` resolves with the value that was
   * written.
   *
   * The key keeps its expiry time unless `ttlMs` sets a new one. If the key expires before the write, `next` is called
   * again with null.
   *
   * An error from `next` is rethrown unchanged, and nothing is written. Any other failure is a `DecreeError`. All
   * attempts share one deadline, after which the call fails with `timeout`. That error has `outcome: 'unknown'` if a
   * write was still in flight.
   */
  change<T = Value>(key: GeneratedKey<T>, next: DeclaredChange<T>, options?: ChangeOptions): Promise<T | null>
  change<T extends Value = never>(
    key: GeneratedKey<unknown>,
    next: ChangeOf<Explicit<T>>,
    options?: ChangeOptions,
  ): Promise<T | null>
  change(key: OtherKey, next: Change, options?: ChangeOptions): Promise<Value>
  change<T extends Value>(key: OtherKey, next: ChangeOf<T>, options?: ChangeOptions): Promise<T | null>
  async change(key: string, next: Change, options?: ChangeOptions): Promise<Value> {
    checkOptions(options, CHANGE_OPTIONS)
    checkFunction(next)
    checkTtlOption(options)
    return this.#call('change', () => this.#changes.change(key, next, withTimeout(options, this.#callTimeoutMs)))
  }

  /**
   * Runs `work` as one transaction, for logic that a program cannot express. Returns what `work` returns.
   *
   * Concurrency control is optimistic. Reads go to the store immediately, and each attempt sees a single state of the
   * store. Writes are buffered. When `work` returns, a single program validates the reads and applies the writes.
   * Validation covers everything that `work` read, including absent keys and scanned ranges. If any of it has changed,
   * `work` runs again after a random backoff. `work` may therefore be called several times and must have no other side
   * effects. All attempts share one deadline.
   *
   * An error from `work` is rethrown unchanged, and nothing is written. Any other failure is a `DecreeError`:
   * - `conflict` if every attempt before the deadline conflicted with another write.
   * - `timeout` if the deadline passed. The error has `outcome: 'unknown'` if a write was still in flight.
   * - `limit_exceeded` if there are too many reads and writes for one program.
   */
  async transact<T>(work: (tx: Transaction) => T | Promise<T>, options?: CallOptions): Promise<T> {
    checkOptions(options, CALL_OPTIONS)
    checkFunction(work)
    return this.#call('transact', () => this.#transact((tx) => this.#untracked.run(() => work(tx)), options))
  }

  /**
   * Bulk-loads entries, for example from a file or another database. The source can be a list, Map, generator or stream
   * of `[key, value]` pairs. A null value deletes the key. If a key occurs several times, the last value wins.
   *
   * The load is not atomic, because it uses many transactions. Other callers can see it in progress, and entries that
   * were written before an error stay in the store. The source is consumed no faster than the entries can be written.
   * `timeoutMs` applies to each transaction.
   *
   * An error from the source or from a callback in the options is rethrown unchanged. Any other failure is a
   * `DecreeError`:
   * - `invalid_key`, `invalid_argument` or `limit_exceeded` if an entry cannot be stored and `onRejected` is not set.
   * - The error of a failed transaction, such as `timeout`.
   *
   * If any transaction has already been sent, the `DecreeError` has `outcome: 'unknown'` and no `requestId`.
   */
  load<Entry extends LiteralEntry>(entries: TypedEntries<Entry>, options?: LoadOptions): Promise<LoadProgress>
  load<T>(entries: LoadEntries<Storable<T>, OtherKey>, options?: LoadOptions): Promise<LoadProgress>
  load<T = never>(entries: LoadEntries<Storable<Explicit<T>>>, options?: LoadOptions): Promise<LoadProgress>
  load(entries: LoadEntries<Input, OtherKey>, options?: LoadOptions): Promise<LoadProgress>
  async load(entries: LoadEntries, options: LoadOptions = {}): Promise<LoadProgress> {
    checkOptions(options, LOAD_OPTIONS)
    return this.#call('load', () => load(createRequester(this.#session, this.#noteWarnings), entries, options))
  }

  /**
   * Returns a typed view of the entries under `prefix`. Values are validated against `schema`, which can come from zod,
   * valibot, ArkType or any other library that supports Standard Schema. Throws `invalid_argument` if the prefix or the
   * schema is invalid.
   */
  collection<T>(prefix: string, schema: Schema<T>): Collection<T> {
    return new Collection(this, this.#untracked, prefix, schema)
  }

  /**
   * Acquires a lock, and renews it automatically until `release` is called. Waiting callers get the lock in order of
   * arrival. Use `await using` to release the lock at the end of a block.
   *
   * A lock can be lost, for example if the process is paused for longer than `ttlMs`. Stop working when `Lock.signal`
   * fires, and guard your writes with `Lock.place` or `Lock.token`.
   *
   * Throws a `DecreeError` with one of these codes:
   * - `invalid_argument` if an argument is invalid.
   * - `timeout` if the lock is not acquired within `timeoutMs`. By default, the call waits indefinitely.
   * - `cancelled` if `options.signal` is aborted.
   * - `closed` if the database is closed.
   * - `not_allowed` if the access token does not cover the lock's keys.
   * - `version_mismatch` if the servers do not support locks.
   */
  lock(name: string, options?: LockOptions): Promise<Lock> {
    return this.#acquire('lock', () => lock(this.#lockStore, name, options))
  }

  /**
   * Like `lock`, but returns null instead of waiting if another caller holds the lock or is queued for it. `timeoutMs`
   * therefore limits only the wait for the cluster's response, and has the same default as for other calls.
   */
  tryLock(name: string, options?: LockOptions): Promise<Lock | null> {
    return this.#acquire('tryLock', () => tryLock(this.#lockStore, name, options, this.#callTimeoutMs))
  }

  /**
   * Joins an election and waits until the caller becomes the leader. Candidates are elected in order of arrival. Other
   * clients can read the leader's `value` by calling `leader`.
   *
   * Returns a lock. The caller remains the leader until it releases the lock or the lock expires. Throws the same
   * errors as `lock`.
   */
  elect<T>(name: string, value: Storable<T>, options?: LockOptions): Promise<Lock>
  elect(name: string, value: Input, options?: LockOptions): Promise<Lock>
  elect(name: string, value: Input, options?: LockOptions): Promise<Lock> {
    return this.#acquire('elect', () => elect(this.#lockStore, name, value, options))
  }

  /**
   * Observes an election: yields the current leader, then each new one, or null when there is no leader. The iteration
   * throws the same errors as `watch`.
   */
  leader(name: string, options?: LeaderOptions): AsyncIterable<Leader | null>
  leader<T extends Value>(name: string, options?: LeaderOptions): AsyncIterable<Leader<T> | null>
  leader(name: string, options?: LeaderOptions): AsyncIterable<Leader | null> {
    return leaders(this.#lockStore, name, options)
  }

  /**
   * Determines the outcome of a call that failed with `outcome: 'unknown'`. Pass the `requestId` from the call's error.
   * The answer is final: if the call has not been executed yet, this method prevents it from being executed later.
   *
   * This works from any connection, even in another process, as long as the cluster holds the call's result. While the
   * connection that made the call is open, the result is held for up to a minute after the failure. If that connection
   * has closed, the result is held until the connection's session has been idle for an hour.
   *
   * Throws a `DecreeError` with one of these codes:
   * - `invalid_argument` if the id is invalid.
   * - `settled` or `session_expired` if the result is no longer held.
   * - `timeout` if the cluster does not respond in time.
   *
   * Except for `invalid_argument`, these errors have `outcome: 'unknown'`.
   */
  outcome<Returned extends Value = Value, Aborted extends Value = Returned>(
    requestId: string,
    options?: CallOptions,
  ): Promise<Ended<Returned, Aborted>>
  outcome(requestId: string, options?: CallOptions): Promise<Ended> {
    return this.#checkedCall('outcome', options, CALL_OPTIONS, () => this.#outcome(requestId, options))
  }

  /**
   * Closes the connection, so that the process can exit. Pending calls and watches fail with `closed`. Closing more
   * than once is harmless. The connection's locks are released, which can take a few seconds if the cluster does
   * not respond, or up to a minute if it is still running the connection's writes.
   *
   * To close gracefully, pass `timeoutMs`. Calls in progress then have that long to finish, while new calls fail with
   * `closed`. Each page of a scan counts as a separate call. Locks stay held in the meantime.
   */
  async close(options: { readonly timeoutMs?: number | undefined } = {}): Promise<void> {
    checkOptions(options, { timeoutMs: true })
    await this.#session.life.close({ watches: this.#watches, session: this.#session }, options.timeoutMs)
    await this.#onClosed()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /**
   * Runs a call with tracing, and tracks the call so that `close` can wait for it. If the application supplied a
   * program, pass its source as `text` for use in tracing.
   */
  #call<T>(operation: string, act: () => Promise<T>, text?: string): Promise<T> {
    return this.#session.life.track(() => traced(this.#session, operation, act, text))
  }

  /** Like `#call`, but a graceful `close` does not wait for the call, because it would release the lock anyway. */
  #acquire<T extends Lock | null>(operation: string, act: () => Promise<T>): Promise<T> {
    return withCallerStack(this.#session.life.acquire(() => traced(this.#session, operation, act)))
  }

  /** Like `#call`, for a method that is not async, and must still reject instead of throwing. */
  #checkedCall<T, Options extends object>(
    operation: string,
    options: Options | undefined,
    names: OptionNames<NoInfer<Options>>,
    act: () => Promise<T>,
    text?: string,
  ): Promise<T> {
    try {
      checkOptions(options, names)
    } catch (error) {
      return Promise.reject(error)
    }
    return this.#call(operation, act, text)
  }

  async #getAt(key: string, options: ReadOptions): Promise<Value> {
    const entry = await readEntryAt(this.#session, key, options)
    return entry === undefined ? null : decodeValue(entry.value)
  }

  async #outcome(requestId: string, options?: CallOptions): Promise<Ended> {
    return decodeConclusion(await this.#session.outcome(parseRequestId(requestId), options))
  }

  #transact<T>(work: (tx: Transaction) => T | Promise<T>, options?: CallOptions): Promise<T> {
    return transact(
      createRequester(this.#session, this.#noteWarnings),
      this.#conflicts,
      work,
      withTimeout(options, this.#callTimeoutMs),
    )
  }

  #runOrTry(
    text: string,
    parameters?: Parameters,
    options?: RunOptions & Partial<DryRunOption>,
  ): Promise<Result | DryRunResult> {
    if (options?.dryRun) return this.#dryRun(text, parameters, options)
    return options?.profile
      ? Promise.reject(invalid('profile needs dryRun: true'))
      : this.#run(text, parameters, options)
  }

  async #dryRun(
    text: string,
    parameters: Parameters | undefined,
    options: RunOptions & Partial<DryRunOption>,
  ): Promise<DryRunResult> {
    checkFlag(options.profile, 'profile')
    try {
      const program = encodeProgram(requestText(text, true, options.profile), parameters, options.reads === false)
      return decodeDryRun(await this.#session.execute(program, false, options))
    } catch (error) {
      throw withProgramName(explainUnused(error, text), text)
    }
  }

  async #run(text: string, parameters?: Parameters, options?: RunOptions): Promise<Result> {
    const { reads = true, noteWarnings = this.#noteWarnings } = options ?? {}
    checkFlag(reads, 'reads')
    checkFlag(noteWarnings, 'noteWarnings')
    try {
      const response = await this.#session.execute(
        encodeProgram(text, parameters, !reads, noteWarnings),
        mayWrite(text),
        options,
      )
      const result = decodeResponse(response)
      if (noteWarnings && result.notes !== undefined) NOTE_WARNINGS.emit(text, result.notes)
      const warning = response.value.usage?.warning
      if (warning !== undefined) NOTE_WARNINGS.emitNearLimit(text, warning)
      return result
    } catch (error) {
      throw withProgramName(explainUnused(error, text), text)
    }
  }
}

function checkFunction(given: unknown): void {
  if (typeof given !== 'function') throw invalid('the argument must be a function')
}
