import { type Limit, limits } from './limits.ts'
import type { Position } from './source.ts'

/** The codes of all errors that can occur when compiling a program, checking its parameters or running it. */
export const LANGUAGE_ERROR_CODES = [
  'syntax_error',
  'unknown_name',
  'type_error',
  'overflow',
  'division_by_zero',
  'limit_exceeded',
  'invalid_key',
  'invalid_argument',
  'missing_parameter',
  'unknown_parameter',
  'not_allowed',
  'duplicate',
  'unknown_index',
] as const

/** One of `LANGUAGE_ERROR_CODES`. */
export type LanguageErrorCode = (typeof LANGUAGE_ERROR_CODES)[number]

/**
 * Describes an exceeded limit. `bound` is the maximum allowed, and `asked` is the amount requested, in the same unit.
 */
export interface LimitDetails {
  readonly name: Limit
  readonly bound: number
  readonly asked: number
}

/**
 * An error in a program, its parameters or its execution. The failed program has written nothing to the store.
 *
 * The first line of `message` is a sentence that describes the error and ends with its source position, if known. For a
 * compile error, further lines show an excerpt of the program and mark the position with a caret.
 */
export class LanguageError extends Error {
  override readonly name = 'LanguageError'
  readonly code: LanguageErrorCode
  /** Line and column start at 1; the column counts code points. */
  readonly position?: Position
  /** Set only if the code is `limit_exceeded`. */
  readonly limit?: LimitDetails
  /** The name of the offending parameter, if the caller passed an unexpected one or one of the wrong type. For `duplicate`, the name of the index. */
  readonly parameter?: string
  /** For `duplicate`, see `hashDefinition`. */
  readonly indexHash?: string

  constructor(
    code: LanguageErrorCode,
    message: string,
    details: {
      readonly position?: Position
      readonly limit?: LimitDetails | undefined
      readonly parameter?: string | undefined
      readonly indexHash?: string | undefined
    } = {},
  ) {
    super(message)
    this.code = code
    if (details.position !== undefined) this.position = details.position
    if (details.limit !== undefined) this.limit = details.limit
    if (details.parameter !== undefined) this.parameter = details.parameter
    if (details.indexHash !== undefined) this.indexHash = details.indexHash
  }

  /** The name of the exceeded limit or the rejected parameter. Applications see it as `DecreeError.subject`. */
  get subject(): string | undefined {
    return this.limit?.name ?? this.parameter
  }
}

/**
 * An internal error whose position is a token index, because the code that throws it has no access to the source text.
 * `withSourcePositions` converts it into a LanguageError.
 */
export class TokenError extends Error {
  readonly code: LanguageErrorCode
  /** The index of the offending token, or undefined if the error has no position. */
  readonly at: number | undefined
  readonly limit: LimitDetails | undefined
  parameter: string | undefined
  indexHash: string | undefined
  /** For a duplicate name, the first token of the other declaration. */
  alsoAt: number | undefined
  /** The calls between a module's programs that led to the error, outermost first. */
  readonly calls: { readonly name: string; readonly at: number }[] = []

  constructor(code: LanguageErrorCode, sentence: string, at: number | undefined, limit?: LimitDetails) {
    super(sentence)
    this.code = code
    this.at = at
    this.limit = limit
  }

  /** Records which program parameter caused the error. */
  withParameter(name: string | undefined): this {
    this.parameter = name
    return this
  }
}

/** An error found before tokenization is complete. Its position is a text offset rather than a token index. */
export class SourceTextError extends TokenError {
  /** The offset in UTF-16 code units, or undefined if the error has no position. */
  readonly offset: number | undefined

  constructor(
    fault: Pick<TokenError, 'code' | 'message'> & { readonly limit?: LimitDetails | undefined },
    offset: number | undefined,
  ) {
    super(fault.code, fault.message, undefined, fault.limit)
    this.offset = offset
  }
}

/**
 * Builds the error for an exceeded limit.
 *
 * - `what` describes what was too large, such as `a value of 2000000 bytes`.
 * - `asked` is that size as a number, in the limit's unit.
 * - `bound` overrides the default value of the limit.
 * - `advice` is appended to the message.
 */
export function exceeded(
  name: Limit,
  what: string,
  asked: number,
  at: number | undefined,
  { bound = limits[name], advice = '' }: { readonly bound?: number; readonly advice?: string } = {},
): TokenError {
  return new TokenError('limit_exceeded', `${what} exceeds ${name}, which is ${bound}${advice}`, at, {
    name,
    bound,
    asked,
  })
}
