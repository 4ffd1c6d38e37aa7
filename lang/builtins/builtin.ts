import type { Value } from '../value.ts'
import type { Spend } from '../values.ts'

/** What a built-in function needs from the execution that calls it. */
export interface CallContext {
  /** Charges for data-dependent work before it is done. Throws if the work would exceed the cost limit. */
  readonly spend: Spend
  /** Milliseconds since 1970. Constant during an execution. */
  readonly nowMs: number
  /** Whether the strict rules of modules apply. */
  readonly isStrict?: boolean
  /** Receives warnings about probable mistakes. */
  readonly notes?: { add(at: number, sentence: string): void }
  /** Returns a new id with each call. */
  uuid(): string
  /** Returns a map that describes the key's entry, or null if the key does not exist. */
  entry(key: string, at: number): Value
  /** The keys that a key owns. */
  keysOwnedBy(key: string, at: number, page?: OwnedPage): readonly string[]
}

/** A built-in function. */
export interface Builtin {
  readonly name: string
  /** The human-readable signature, such as `slice(x, from, to?)`. */
  readonly signature: string
  /** A short description of the result. */
  readonly summary: string
  /** The minimum and maximum number of arguments. */
  readonly arity: readonly [least: number, most: number]
  /**
   * `at` is the token to report in errors. The caller has checked the number of `args` and charged one step. The
   * function must charge for all work that grows with the data. Throws a TokenError.
   */
  call(args: readonly Value[], context: CallContext, at: number): Value
  /**
   * Like `call`, but may mutate and return its first argument, which must be unshared. Present only if `call` never
   * returns an argument.
   */
  readonly change?: (args: readonly Value[], context: CallContext, at: number) => Value
}

/** Selects the first `limit` keys of an owner that sort after the key `after`. */
export interface OwnedPage {
  readonly after: string
  readonly limit: number
}
