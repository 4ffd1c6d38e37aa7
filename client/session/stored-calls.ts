import type { Program } from '../../proto/gen/decree/v1/store.ts'
import { READ_ONLY_PREFIX, WRITE_PREFIX } from '../../proto/wire/modules.ts'
import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import type { CallOptions, ProgramResult } from './call.ts'
import { Deadline } from './deadline.ts'

type Send = (program: Program, mayWrite: boolean, options: CallOptions) => Promise<ProgramResult>

/**
 * Calls stored programs. The cluster records a plain call like a write, which would make programs that only read slow. So a
 * program is called in a read-only form until the server rejects that form because the program can write.
 */
export class StoredCalls {
  readonly #send: Send
  /** The names of the programs that are known to write. */
  readonly #writers = new Set<string>()

  constructor(send: Send) {
    this.#send = send
  }

  /** Runs `program`, whose text calls `name`. */
  async execute(name: string, program: Program, options: CallOptions): Promise<ProgramResult> {
    try {
      return await (this.#writers.has(name)
        ? this.#write(name, program, options)
        : this.#tryRead(name, program, options))
    } catch (error) {
      if (!(error instanceof DecreeError) || error.code !== 'syntax_error') throw error
      const { outcome, requestId } = error
      const message = `the server is too old to run the stored program ${name}; upgrade all nodes`
      throw new DecreeError('version_mismatch', message, { outcome, requestId, cause: error })
    }
  }

  async #tryRead(name: string, program: Program, options: CallOptions): Promise<ProgramResult> {
    const deadline = new Deadline(options)
    try {
      return await this.#send({ ...program, text: `${READ_ONLY_PREFIX}call ${name}` }, false, options)
    } catch (error) {
      if (!(error instanceof DecreeError) || error.code !== 'protocol_error') throw error
    }
    if (this.#writers.size >= LIMITS.knownWritersMax) this.#writers.clear()
    this.#writers.add(name)
    return await this.#write(name, program, deadline.options())
  }

  #write(name: string, program: Program, options: CallOptions): Promise<ProgramResult> {
    return this.#send({ ...program, text: `${WRITE_PREFIX}call ${name}` }, true, options)
  }
}
