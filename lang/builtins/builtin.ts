import type { Value } from '../value.ts'
import type { Spend } from '../value-operations.ts'

/** The execution state and services available to a built-in function. */
export interface CallContext {
  /** Charges for data-dependent work before it is done. Throws if the work would exceed the cost limit. */
  readonly spend: Spend
  /** The current time in ms since 1970. It does not advance while a program runs. */
  readonly nowMs: number
  /** Whether the calling program is part of a module, where stricter rules apply. */
  readonly isStrict?: boolean
  /** Receives warnings about probable mistakes. */
  readonly notes?: { add(at: number, sentence: string): void }
  /** The name of the request's access token, if any. */
  readonly caller?: string | undefined
  /** The time zones that the run has paid for. */
  zones?: Set<string> | undefined
  /** Receives a line of `log`. `format` is called only if the line is kept. */
  log?(at: number, format: () => string): void
  /** Returns a new id with each call. */
  uuid(): string
  readonly transaction: {
    /** Returns a map that describes the key's entry, or null if the key does not exist. */
    entry(key: string, at: number): Value
    /** Returns the keys whose owner is `key`. */
    keysOwnedBy(key: string, at: number, page?: OwnedPage): readonly string[]
  }
}

/** A built-in function. */
export interface Builtin {
  readonly name: string
  /** The human-readable signature, such as `slice(x, from, to?)`. */
  readonly signature: string
  /**
   * The types of the arguments and the result, such as `string|bytes, [number] -> int`. The last argument's type also
   * applies to further arguments. The result `*` depends on the arguments (see `lang/types/builtins.ts`).
   */
  readonly types: string
  /** A short description of the result. */
  readonly summary: string
  /** The minimum and maximum number of arguments. */
  readonly arity: readonly [least: number, most: number]
  /**
   * Runs the function. The caller has already checked the argument count and charged the cost of one step. The function
   * itself must charge for any work that grows with the data size. On failure, throws a TokenError that points to token
   * `at`.
   */
  call(args: readonly Value[], context: CallContext, at: number): Value
  /**
   * A variant of `call` that may modify its first argument in place, so that `x = f(x)` needs no copy. The caller must
   * hold the only reference to that argument.
   *
   * If a function has this variant, its `call` must never return one of its arguments. Otherwise, a later in-place
   * change to the result would modify that argument too.
   */
  readonly change?: (args: readonly Value[], context: CallContext, at: number) => Value
}

/** Pagination options for `keysOwnedBy`: return at most `limit` keys, starting after the key `after`. */
export interface OwnedPage {
  readonly after: string
  readonly limit: number
}
