import type { AccessOptions } from '../../../client/access.ts'
import type { Lock } from '../../../client/index.ts'
import type { Document } from './documents.ts'
import type { Keys } from './keys.ts'
import type { CounterWorkload } from './workloads.ts'

/** An operation that a caller performs. Keys are identified by number (see `Keys`). */
export type Operation =
  | { readonly type: 'rmw' | 'put' | 'literal'; readonly key: number; readonly value: string | Document }
  | { readonly type: 'read'; readonly key: number }
  | { readonly type: 'append'; readonly key: number; readonly piece: string }
  | { readonly type: CounterWorkload | 'update'; readonly key: number }
  | { readonly type: 'transfer'; readonly from: number; readonly to: number; readonly amount: number }

/** The result of an operation. */
export interface Answer {
  /** The transaction's revision, which is used to order transactions. Null if the system has no revisions. */
  readonly revision: number | null
  /**
   * The identifying number embedded in the value that was read (see `Keys`). If the operation read two values, `second`
   * holds the number from the second value.
   */
  readonly read?: number
  readonly second?: number
  /**
   * True if an `update` wrote the document back unchanged. This happens when the benchmark stores documents as JSON
   * strings, whose fields a transaction cannot edit.
   */
  readonly isUnchanged?: boolean
}

/** An adapter for one system under test. It executes the operations of all callers in a load process. */
export interface Driver {
  /**
   * Whether each caller gets its own keys. Set this if shared keys would cause conflicts and retries. Also set it if
   * the system does not report the order of transactions, because we need that order to check results on shared keys.
   */
  readonly ownKeys: boolean
  /** Writes the initial values of the keys in the range `[from, to)`. */
  fill(from: number, to: number): Promise<void>
  /** Executes one operation. Throws `FailedCall` if the call fails. Any other error aborts the benchmark. */
  perform(operation: Operation): Promise<Answer>
  /** Reads the keys in the range `[from, to)`. Returns the number embedded in each value. */
  readBack(from: number, to: number): Promise<readonly number[]>
  /**
   * Starts `count` watches on all keys, and resolves once all are established. A failed watch terminates the process.
   * Undefined if watches are not measured for this system.
   */
  readonly watch?: (count: number, received: WatchListener) => Promise<void>
  /** Acquires a lock over a connection that the callers use. Only Decree's driver has this method. */
  readonly lock?: (name: string, ttlMs: number) => Promise<Lock>
}

/**
 * Called whenever a watch receives a batch of changes. `watch` is the index of the watch, which is now up to date as of
 * `revision`. `changes` is the number of changes in the batch. `isMerged` is true if the batch omits intermediate
 * changes.
 */
export type WatchListener = (watch: number, revision: number, changes: number, isMerged: boolean) => void

/** Options for opening a driver. */
export interface DriverOptions {
  readonly addresses: readonly string[]
  /**
   * The server addresses for each connection. Callers use the connections round-robin. Defaults to a single connection
   * configured with all `addresses`. Only Decree's driver uses this option.
   */
  readonly connections?: readonly (readonly string[])[] | undefined
  /** The credentials for Decree's driver. */
  readonly access?: AccessOptions | undefined
  readonly keys: Keys
  /** The maximum number of callers. Used by systems that need one connection per caller. */
  readonly callersMax: number
  /** The call timeout in ms. Defaults to the client's own timeout. Only Decree's driver uses it. */
  readonly timeoutMs?: number | undefined
}

/** Thrown when the system under test responds to a call with an error. */
export class FailedCall extends Error {
  override readonly name = 'FailedCall'
  /** A short error code. */
  readonly code: string
  /** Whether the call may have taken effect. */
  readonly isUnknown: boolean

  constructor(code: string, isUnknown: boolean, message: string) {
    super(message)
    this.code = code
    this.isUnknown = isUnknown
  }
}

/** The maximum number of keys per request when a driver writes or reads keys in bulk. */
export const KEYS_PER_BATCH = 100

/** Splits the integers in the range `[from, to)` into consecutive groups of at most `size`. */
export function* groups(from: number, to: number, size: number = KEYS_PER_BATCH): IterableIterator<readonly number[]> {
  for (let first = from; first < to; first += size) {
    yield Array.from({ length: Math.min(size, to - first) }, (_, n) => first + n)
  }
}
