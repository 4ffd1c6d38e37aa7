import { limits } from '../../lang/limits.ts'
import { checkWaiting, invalid } from '../arguments.ts'
import { checkText, type Value } from '../value.ts'

/** Options of a watch. */
export interface WatchOptions {
  /**
   * Start with the changes after this revision, such as the `revision` of the last batch that was handled. 0: start with
   * all entries. Default: only changes from now on.
   */
  readonly after?: bigint | number | undefined
  /** Whether changes include the values that they replace, as `previous`. Default false. */
  readonly previous?: boolean | undefined
  /** When it fires, the iteration fails with `cancelled`. */
  readonly signal?: AbortSignal | undefined
}

/** The new state of a key. */
export interface WatchChange<T = Value> {
  readonly key: string
  /** Null if the key was deleted. */
  readonly value: T | null
  /** The number of puts since the one that created the key. */
  readonly version: bigint
  /** The revision of the transaction that made the change. */
  readonly revision: bigint
  /**
   * With the option `previous`: the value that this transaction replaced, or null if the key did not exist. Absent if the node's
   * history does not contain the change, for example after a long outage.
   */
  readonly previous?: T | null
}

/** What one transaction has changed, or several if `merged` or `reset` is set. */
export interface WatchBatch<T = Value> {
  /** The changes lead to the state after this revision. Pass it as `after` to continue later. */
  readonly revision: bigint
  /** At most one for each key. */
  readonly changes: readonly WatchChange<T>[]
  /** The changes of several transactions: the latest state of each key that they changed, without those in between. */
  readonly merged: boolean
  /** The changes are all entries with the prefix. Keys that are not among them do not exist. */
  readonly reset: boolean
}

/** Throws `invalid_argument` for an invalid prefix or option. */
export function checkWatch(prefix: unknown, options: WatchOptions): void {
  checkWaiting(options, 'the options')
  if (typeof prefix !== 'string') throw invalid('the prefix must be a string')
  const bytes = Buffer.byteLength(checkText(prefix, 'the prefix'))
  if (bytes > limits.keyBytesMax) {
    throw invalid(`the prefix has ${bytes} bytes, but keys have at most ${limits.keyBytesMax}`)
  }
  if (prefix.includes('\0')) throw invalid('the prefix has a U+0000, which no key has')
  const { after, previous = false } = options
  if (typeof previous !== 'boolean') throw invalid('previous must be true or false')
  if (after === undefined) return
  const isRevision = typeof after === 'bigint' || typeof after === 'number'
  if (isRevision && after >= 0 && Number.isSafeInteger(Number(after))) return
  throw invalid(`after is ${String(after)}; it must be a revision, or 0 to start with all entries`)
}
