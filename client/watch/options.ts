import { limits } from '../../lang/limits.ts'
import { checkFlag, checkOptions, invalid } from '../arguments.ts'
import { checkText, type Value } from '../value.ts'
import { parsePosition } from './position.ts'

/** Options for starting a watch. */
export interface WatchOptions {
  /**
   * Start with the changes after this revision, or after the `position` of the last batch handled. Pass 0 to start with
   * all existing entries. A position from another history, or a revision that the cluster has not reached, counts as 0.
   * By default, only future changes are delivered.
   */
  readonly after?: bigint | number | string | undefined
  /** Whether each change includes the key's old value in its `previous` field. Defaults to false. */
  readonly previous?: boolean | undefined
  /**
   * Whether a large batch arrives in several parts, so that it need not fit into memory. See `WatchBatch.first` and
   * `last`. Defaults to false.
   */
  readonly parts?: boolean | undefined
  /**
   * Whether an empty batch reports the current revision about once a second while the prefix does not change. Defaults
   * to false.
   */
  readonly progress?: boolean | undefined
  /** Aborting this signal stops the watch, and the iterator throws a `cancelled` error. */
  readonly signal?: AbortSignal | undefined
}

/** The new state of a key. */
export interface WatchChange<T = Value> {
  readonly key: string
  /** The new value, or null if the key was deleted. */
  readonly value: T | null
  /** The number of times the key has been overwritten since it was created. */
  readonly version: bigint
  /** The revision of the transaction that made the change. */
  readonly revision: bigint
  /**
   * The key's value before this transaction, or null if the key did not exist. Set only if the watch uses the
   * `previous` option. It is omitted in `merged` and `reset` batches, and when the change is not in the node's history,
   * for example after a restart.
   */
  readonly previous?: T | null
  /** Set if a program has deleted an owner with thousands of keys. Later batches delete those keys, and finally the owner. */
  readonly beingDeleted?: true
}

/** The changes made by one transaction, or by several transactions if `merged` or `reset` is set. */
export interface WatchBatch<T = Value> {
  /** The revision that the watch has reached with this batch. */
  readonly revision: bigint
  /** Names the revision and its history, in up to 100 ASCII characters. To resume the watch later, pass it as `after`. */
  readonly position: string
  /** The changes, with at most one per key. */
  readonly changes: readonly WatchChange<T>[]
  /** True if the batch combines several transactions. It then contains only the latest state of each changed key. */
  readonly merged: boolean
  /** True if the batch is a full snapshot of the prefix. Keys that are not listed do not exist. */
  readonly reset: boolean
  /**
   * Set only with the option `parts`. True if this part begins a batch, which replaces any unfinished batch. Only a
   * first part can have `reset` set. A later part can change or delete a key of an earlier one.
   */
  readonly first?: boolean
  /**
   * Set only with the option `parts`. True if this part completes its batch. Until then, the changes may include partial
   * transactions, and `revision` and `position` name the point from which the batch can be repeated.
   */
  readonly last?: boolean
}

/** Throws `invalid_argument` for an invalid prefix or option. */
export function checkWatch(prefix: unknown, options: WatchOptions): void {
  checkOptions(options, { after: true, previous: true, parts: true, progress: true, signal: true })
  if (typeof prefix !== 'string') throw invalid('the prefix must be a string')
  const bytes = Buffer.byteLength(checkText(prefix, 'the prefix'))
  if (bytes > limits.keyBytesMax) {
    throw invalid(`the prefix has ${bytes} bytes, but keys have at most ${limits.keyBytesMax}`)
  }
  if (prefix.includes('\0')) throw invalid('the prefix contains U+0000, which is not allowed in keys')
  for (const name of ['previous', 'parts', 'progress'] as const) checkFlag(options[name], name)
  const { after } = options
  if (after === undefined || parsePosition(after) !== undefined) return
  throw invalid(`after is ${String(after)}; it must be a revision, a batch's position, or 0 to start with all entries`)
}
