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
      if (!(error instanceof DecreeError) || error.code !== 'protocol_error') throw error
      if (this.#writers.size >= LIMITS.knownWritersMax) this.#writers.clear()
      this.#writers.add(name)
      return this.#write(name, program, deadline.options())
    })
  }

  #write(name: string, program: Program, options: CallOptions): Promise<ProgramResult> {
    return this.#send({ ...program, text: `${WRITE_PREFIX}call ${name}` }, true, options)
  }
}
