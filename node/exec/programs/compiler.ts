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

/** Compiles programs, returning compile errors as `Failure` values instead of throwing them. */
export class Compiler {
  readonly #programs: Programs

  constructor(programs: Programs) {
    this.#programs = programs
  }

  get stats(): CacheStats {
    return this.#programs.stats
  }

  prepare(text: string): Program | ParseJob | Failure {
    return orFailure(() => this.#programs.prepare(text))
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
