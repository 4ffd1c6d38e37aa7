import type { Program } from '../../proto/gen/decree/v1/store.ts'
import { READ_ONLY_PREFIX, WRITE_PREFIX } from '../../proto/wire/modules.ts'
import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import type { CallOptions, ProgramResult } from './call.ts'
import { Deadline } from './deadline.ts'

type Send = (program: Program, mayWrite: boolean, options: CallOptions) => Promise<ProgramResult>

/**
 * Calls stored programs.
 *
 * The client does not know whether a stored program writes. We first send the call as read-only, which is faster. If
 * the server rejects the call, we resend it as a write and remember that the program writes.
 */
export class StoredCalls {
  readonly #send: Send
  /** The names of the programs that are known to write. */
  readonly #writers = new Set<string>()

  constructor(send: Send) {
    this.#send = send
  }

  /** Runs `program`, which is a call to the stored program `name`. */
  execute(name: string, program: Program, options: CallOptions): Promise<ProgramResult> {
    if (this.#writers.has(name)) return this.#write(name, program, options)
    const deadline = new Deadline(options)
    return this.#send({ ...program, text: `${READ_ONLY_PREFIX}call ${name}` }, false, options).catch((error) => {
      if (!(error instanceof DecreeError) || error.code !== 'protocol_error') throw explainOldServer(error, name)
      if (this.#writers.size >= LIMITS.knownWritersMax) this.#writers.clear()
      this.#writers.add(name)
      return this.#write(name, program, deadline.options())
    })
  }

  #write(name: string, program: Program, options: CallOptions): Promise<ProgramResult> {
    return this.#send({ ...program, text: `${WRITE_PREFIX}call ${name}` }, true, options).catch((error) => {
      throw explainOldServer(error, name)
    })
  }
}

/**
 * Converts a syntax error to `version_mismatch`, because servers older than 0.2.0 cannot parse a call to a stored
 * program. Returns other errors unchanged.
 */
function explainOldServer(error: unknown, name: string): unknown {
  if (!(error instanceof DecreeError) || error.code !== 'syntax_error') return error
  const { outcome, requestId } = error
  const message = `the server is too old to run the stored program ${name}; upgrade all nodes`
  return new DecreeError('version_mismatch', message, { outcome, requestId, cause: error })
}
