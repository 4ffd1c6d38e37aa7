import { formatLine } from '../../../lang/source.ts'
import { withSubject } from '../../codec/result.ts'
import type { FailureSite } from '../monitoring/program-failures.ts'
import { failed, type Result } from '../requests.ts'
import { withoutNotes } from '../sessions/result-encoding.ts'

/** A log entry for a failed program. It contains the details that were hidden from the caller. */
export interface RedactedFailure extends FailureSite {
  /** The id included in the caller's error message, so that an operator can find this log entry. */
  readonly id: string
  readonly details: string
}

export interface RedactionContext {
  uuid(): string
  logRedacted(failure: RedactedFailure): void
}

/**
 * Redacts errors, warnings and logs when a non-admin caller runs a stored program, because they can reveal keys,
 * values and source code.
 *
 * Redact a result before recording it in the session. Otherwise the caller could get the original by retrying.
 */
export class Redactor {
  #second = 0
  #logged = 0
  /** The ids of the failures logged during the current second, keyed by program, line and error code. */
  readonly #ids = new Map<string, string>()

  redact(result: Result, program: string, nowMs: number, context: RedactionContext): Result {
    if (result.type !== 'failed') return withoutNotes(result)
    const { code, message, position, subject, indexHash } = result
    // A caller must be able to handle a duplicate, which is an ordinary outcome.
    if (code === 'duplicate')
      return withSubject(
        failed(code, `${program} would repeat a value in the unique index ${subject}`),
        subject,
        indexHash,
      )
    const summary = `${program} failed${position === undefined ? '' : ` at ${formatLine(position)}`}`
    const second = Math.floor(nowMs / 1_000)
    if (second !== this.#second) {
      this.#second = second
      this.#logged = 0
      this.#ids.clear()
    }
    const earlier = this.#logged < LOGGED_PER_SECOND ? undefined : this.#ids.get(summary + code)
    if (earlier !== undefined)
      return failed(code, `${summary}; the server has logged a similar failure under the id ${earlier}`)
    if (this.#logged >= LOGGED_PER_SECOND_MAX)
      return failed(code, `${summary}; too many calls are failing for the server to log the details`)
    const id = context.uuid()
    this.#logged += 1
    this.#ids.set(summary + code, id)
    context.logRedacted({ id, program, code, file: position?.file, line: position?.line, details: message })
    return failed(code, `${summary}; the server has logged the details under the id ${id}`)
  }
}

/**
 * How many failures we log in one second before we start skipping duplicates (same program, line and error code).
 * Without this limit, a caller could flood the log by repeating a failing call.
 */
const LOGGED_PER_SECOND = 20
/** The limit including distinct failures, of which a large module can have thousands. */
const LOGGED_PER_SECOND_MAX = 100
