import { type Failure, failed, type Result } from './requests.ts'
import { withoutNotes } from './results.ts'

/** The details of a failure that the caller was not allowed to see. */
export interface RedactedFailure extends Pick<Failure, 'code'> {
  /** The caller receives this id. */
  readonly id: string
  readonly program: string
  readonly details: string
}

export interface RedactionContext {
  uuid(): string
  logRedacted(failure: RedactedFailure): void
}

/**
 * Reduces the result of a stored program to what a caller without administrator rights may see. Error messages and notes can quote
 * keys, values and source code. Redact a result before it is recorded, because retries and `outcome` return the record.
 */
export function redact(result: Result, program: string, context: RedactionContext): Result {
  if (result.type !== 'failed') return withoutNotes(result)
  const { code, message, position } = result
  const id = context.uuid()
  context.logRedacted({ id, program, code, details: message })
  const where = position === undefined ? '' : ` at line ${position.line}`
  return failed(code, `${program} failed${where}; the server has logged the details under the id ${id}`)
}
