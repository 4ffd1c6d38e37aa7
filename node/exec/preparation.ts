import type { CacheStats, ParseJob, ParseOutcome, Program } from '../../lang/index.ts'
import { PARSER_EXITED, validateRequest } from './admission/rejections.ts'
import { type ProgramFailures, withFailureCount } from './monitoring/program-failures.ts'
import type { Compiler } from './programs/compiler.ts'
import { requestBytes } from './programs/run-program.ts'
import type { BackgroundJob, WarmPrograms } from './programs/warm-programs.ts'
import type { Failure, Request, Respond, Response } from './requests.ts'
import { type Parked, ParserQueue } from './scheduling/parser-queue.ts'
import type { QueueCapacity } from './scheduling/queue-capacity.ts'
import type { WaitingWork, Work } from './scheduling/work-queue.ts'

/** The executor operations that `Preparation` uses. */
export interface PreparationHost {
  readonly failures: Pick<ProgramFailures, 'add'>
  readonly warm: Pick<WarmPrograms, 'advance'>
  respond(respond: Respond, response: Response): void
  /** Rejects a request because too many are waiting. */
  reject(respond: Respond): void
  /** Starts a parse job on another thread. See `ExecutorHost.parse`. */
  parse(job: ParseJob): void
}

/**
 * Prepares requests for execution: compiles their programs, and rejects requests that are invalid regardless of the
 * stored data.
 *
 * Programs are cached by shape, which is their text without the literals. A large, uncached shape is parsed on another
 * thread while the request waits. Other requests can proceed meanwhile, even in the same session, because concurrent
 * requests may be executed in any order.
 */
export class Preparation {
  readonly #compiler: Compiler
  readonly #capacity: QueueCapacity
  readonly #host: PreparationHost
  readonly #parked: ParserQueue
  #background: BackgroundJob | null = null

  /** `capacity` limits the number and total size of waiting requests, including those that wait for the parser. */
  constructor(compiler: Compiler, capacity: QueueCapacity, host: PreparationHost) {
    this.#compiler = compiler
    this.#capacity = capacity
    this.#host = host
    this.#parked = new ParserQueue(capacity)
  }

  /** Statistics of the program cache. */
  get programs(): CacheStats {
    return this.#compiler.stats
  }

  /**
   * Compiles and validates a request. Returns null if the request must wait for the parser. If the request is rejected,
   * responds with the error and also returns null.
   */
  prepare(request: Request, respond: Respond): Work | null {
    const { kind } = request
    let program: Program | null = null
    if (kind.type === 'program') {
      const prepared = this.#compiler.prepare(kind.text)
      if ('code' in prepared) this.#fail({ request, respond, program }, prepared)
      else if ('shape' in prepared) this.park({ request, respond }, kind.text, prepared)
      if ('code' in prepared || 'shape' in prepared) return null
      program = prepared
    }
    return this.#validate({ request, respond, program })
  }

  /**
   * Finishes preparing a dequeued request, compiling its program if necessary. Returns null if the request was rejected
   * or must wait for the parser.
   */
  resume(waiting: WaitingWork, nowMs: number): Work | null {
    const { request, respond, program, parsed } = waiting
    const { kind } = request
    if (kind.type !== 'program' || (program !== null && parsed === null)) return waiting
    // Skip compilation if the deadline has passed. `execute` will respond with a timeout.
    if (request.deadlineMs < nowMs) return waiting
    if (parsed === null) return this.prepare(request, respond)
    const compiled = program ?? this.#compiler.finish(kind.text, parsed.job, parsed.outcome)
    if (!('code' in compiled)) return this.#validate({ request, respond, program: compiled })
    return this.#fail(waiting, compiled)
  }

  /**
   * Handles the result of a parse job. `outcome` is null if the parser died.
   *
   * Returns the requests that were waiting for the job, so that the executor can queue them. The returned requests
   * still count toward the `QueueCapacity` limits.
   */
  parsed(outcome: ParseOutcome | null): readonly WaitingWork[] {
    if (this.#background !== null) {
      this.#background.finish(outcome)
      this.#background = null
      this.#startNextJob()
      this.warmUp()
      return []
    }
    const { job, text, waiting } = this.#parked.end()
    this.#startNextJob()
    if (outcome === null) {
      for (const { request, bytes } of waiting) this.#capacity.release(request.session, bytes)
      for (const { respond } of waiting) this.#host.respond(respond, PARSER_EXITED)
      return []
    }
    // The requests may all have timed out by now. Compile the program anyway, so that a retry finds it in the cache.
    const first = this.#compiler.finish(text, job, outcome)
    const parsed = { job, outcome }
    return waiting.map(({ request, respond, text: own, bytes }) => {
      const program = own === text && !('code' in first) ? first : null
      return { request, respond, program, bytes, parsed }
    })
  }

  /** Removes and returns the requests whose deadline passed while they were waiting for the parser. */
  takeExpired(nowMs: number): readonly Parked[] {
    return this.#parked.takeExpired(nowMs)
  }

  /** Removes and returns all requests that are waiting for the parser. */
  takeAll(): readonly Parked[] {
    return this.#parked.takeAll()
  }

  /** Holds a request until the parser thread has parsed its program. Rejects the request if too many are waiting. */
  park({ request, respond }: Omit<Work, 'program'>, text: string, job: ParseJob): void {
    const bytes = requestBytes(request) + job.shape.length + (request.kind.type === 'call' ? text.length : 0)
    if (!this.#capacity.tryReserve(request.session, bytes)) return this.#host.reject(respond)
    this.#parked.park({ request, respond, text, bytes }, job)
    this.#startNextJob()
  }

  /** Continues to compile the stored programs, unless a request needs the parser. Call this on every tick. */
  warmUp(): void {
    if (this.#background !== null || this.#parked.isBusy) return
    this.#background = this.#host.warm.advance()
    if (this.#background !== null) this.#host.parse(this.#background.job)
  }

  /** Starts the next parse job, unless the parser is busy. */
  #startNextJob(): void {
    const job = this.#background === null ? this.#parked.begin() : null
    if (job !== null) this.#host.parse(job)
  }

  #validate(work: Work): Work | null {
    const rejection = validateRequest(work)
    return rejection === null ? withNotes(work) : this.#fail(work, rejection)
  }

  #fail(work: Work, failure: Failure): null {
    this.#host.respond(withFailureCount(work.respond, work, null, this.#host), failure)
    return null
  }
}

/**
 * Wraps `work.respond` to add the compiler's warnings to the response. The warnings are not part of the result that is
 * stored for retries.
 */
function withNotes(work: Work): Work {
  const { respond, program } = work
  const notes = program?.notes ?? []
  if (notes.length === 0) return work
  return {
    ...work,
    respond: (response, encoded) => {
      if (response.type === 'opened' || response.type === 'redirect') respond(response, encoded)
      else respond({ ...response, notes: [...notes, ...(response.notes ?? [])] })
    },
  }
}
