import { programName } from '../../lang/module/names.ts'
import { withoutLiterals } from '../../lang/parse/without-literals.ts'
import { formatLine } from '../../lang/source.ts'
import type { Note } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import type { ProgramResult } from '../session/call.ts'
import { indexGapsIn } from './notes.ts'

/** The `noteWarnings` option, which can be set on a connection or on an individual `run` or `call`. */
export interface NoteWarningsOption {
  /**
   * Whether to report probable mistakes in programs ("notes") as process warnings. Each note is reported once. Results
   * include their notes regardless of this option.
   *
   * The option also decides whether a program near a limit is reported: as a warning, by `doctor` and in the metrics.
   *
   * Defaults to true. An individual call can override the connection's setting.
   */
  readonly noteWarnings?: boolean | undefined
}

/** How many characters of a program are compared to detect duplicate warnings. */
const KEY_LENGTH = 2_000
const SHOWN_LENGTH = 120

/**
 * Matches the strings and numbers in a note's message. The closing quote is optional, because messages truncate long
 * strings.
 */
const QUOTED_VALUES = /"(?:\\.|[^"\\])*"?|-?\d[\d.,]*/g

/**
 * Reports likely mistakes in programs ("notes") as process warnings, once each. An application may run the same program
 * with many different values, so we ignore strings and numbers when looking for duplicates.
 */
export class NoteWarnings {
  readonly #emitted = new Set<string>()

  /** Emits the notes about the program `text`, skipping any that were already emitted. */
  emit(text: string, notes: readonly Note[]): void {
    if (this.#emitted.size > LIMITS.noteWarningsMax) return
    const program = describeProgram(text)
    for (const { message, position } of notes) {
      this.#emitOnce(program, `${formatLine(position)}\n${message.replace(QUOTED_VALUES, '?')}`, message, 'DECREE_NOTE')
    }
  }

  /** Emits the warning that the program `text` is near a limit, unless the program has had such a warning before. */
  emitNearLimit(text: string, message: string): void {
    this.#emitOnce(describeProgram(text), 'limit', message, 'DECREE_NEAR_LIMIT')
  }

  /** Emits the notes about indexes that did not apply to a write by one of the library's own programs. */
  emitIndexGaps(response: ProgramResult): void {
    for (const message of indexGapsIn(response.value)) this.#emitOnce('', message, message, 'DECREE_NOTE')
  }

  #emitOnce(program: string, topic: string, message: string, code: string): void {
    const key = `${program}\n${topic}`
    if (this.#emitted.size > LIMITS.noteWarningsMax || this.#emitted.has(key)) return
    this.#emitted.add(key)
    if (this.#emitted.size > LIMITS.noteWarningsMax) return warn('further notes are only reported in result.notes')
    const shown = program.length > SHOWN_LENGTH ? `${program.slice(0, SHOWN_LENGTH)}…` : program
    warn(shown === '' ? message : `${message} in: ${shown}`, code)
  }
}

/** Shared by all connections, so that a process reports each note once. */
export const NOTE_WARNINGS = new NoteWarnings()

function describeProgram(text: string): string {
  try {
    return programName(text) ?? withoutLiterals(text, KEY_LENGTH)
  } catch {
    // Fall back to a generic description, because a newer server may accept syntax that this library cannot tokenize.
    // The program has already run, so the call must not fail here.
    return 'a program with newer syntax'
  }
}

/** Emits a process warning about probable mistakes. */
export function warn(message: string, code = 'DECREE_NOTE'): void {
  process.emitWarning(message, { type: 'DecreeWarning', code })
}
