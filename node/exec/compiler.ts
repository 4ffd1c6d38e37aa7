import type { CacheStats, ParseJob, ParseOutcome, Program } from '../../lang/index.ts'
import type { Failure } from './requests.ts'
import { failureOf } from './run.ts'

/** Compiles texts to programs; normally the language's cache. */
export interface Programs {
  /** Returns the program, or the job that must first be parsed outside this thread. Throws a LanguageError. */
  prepare(text: string): Program | ParseJob
  /** Returns a program whose shape was parsed outside this thread. Throws a LanguageError. */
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
