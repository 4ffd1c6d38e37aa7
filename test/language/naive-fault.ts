import type { LanguageErrorCode } from '../../lang/errors.ts'

/** A program error thrown by the naive interpreter. It has no descriptive message. */
export class NaiveFault extends Error {
  readonly code: LanguageErrorCode
  /** The index of the offending token, or null if the error has no source position. */
  readonly at: number | null

  constructor(code: LanguageErrorCode, at: number | null) {
    super(`${code} at ${at}`)
    this.code = code
    this.at = at
  }
}
