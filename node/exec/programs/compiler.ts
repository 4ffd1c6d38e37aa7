import type { CacheStats, ParseJob, ParseOutcome, Program } from '../../../lang/index.ts'
import type { Failure } from '../requests.ts'
import { failureOf } from './run-program.ts'

/** Compiles program source text. The default implementation is `ProgramCache`. */
export interface Programs {
  /**
   * Returns the compiled program, or a parse job if the text must first be parsed on another thread. Throws a
   * LanguageError if the program is invalid.
   */
  prepare(text: string): Program | ParseJob
  /**
   * Finishes compiling a program that was parsed on another thread. Throws a LanguageError if the program is invalid.
   */
  finish(text: string, job: ParseJob, outcome: ParseOutcome): Program
  readonly stats: CacheStats
}

/** See `WarmPrograms`. */
interface Precompiled {
  get(text: string): Program | undefined
  readonly bytes: number
}

/** Compiles programs, returning compile errors as `Failure` values instead of throwing them. */
export class Compiler {
  readonly #programs: Programs
  readonly #warm: Precompiled | undefined
  #warmHits = 0

  constructor(programs: Programs, warm?: Precompiled) {
    this.#warm = warm
    this.#programs = programs
  }

  get stats(): CacheStats {
    const { stats } = this.#programs
    return { ...stats, textHits: stats.textHits + this.#warmHits, bytes: stats.bytes + (this.#warm?.bytes ?? 0) }
  }

  prepare(text: string): Program | ParseJob | Failure {
    const warm = this.#warm?.get(text)
    if (warm !== undefined) this.#warmHits += 1
    return warm ?? orFailure(() => this.#programs.prepare(text))
  }

  finish(text: string, job: ParseJob, outcome: ParseOutcome): Program | Failure {
    return orFailure(() => this.#programs.finish(text, job, outcome))
  }
}

function orFailure<T>(compile: () => T): T | Failure {
  try {
    return compile()
  } catch (error) {
    return failureOf(error)
  }
}
