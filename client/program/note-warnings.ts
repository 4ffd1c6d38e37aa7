import { programName } from '../../lang/module/names.ts'
import { withoutLiterals } from '../../lang/parse/without-literals.ts'
import type { Note } from '../errors.ts'
import { LIMITS } from '../limits.ts'

/** An option of connections, and of `run` and `call`. */
export interface NoteWarningsOption {
  /**
   * Whether each note about a program is emitted once as a process warning. Results contain their notes either way. Default:
   * true for a connection, and the connection's setting for a call.
   */
  readonly noteWarnings?: boolean | undefined
}

/** Programs are identified by their first `KEY_LENGTH` characters. Warnings show the first `SHOWN_LENGTH`. */
const KEY_LENGTH = 2_000
const SHOWN_LENGTH = 120

/** The strings and numbers that a note quotes. The end of a long string may be cut off. */
const QUOTED_VALUES = /"(?:\\.|[^"\\])*"?|-?\d[\d.,]*/g

/** Emits each note once as a process warning. Programs and notes that differ only in strings and numbers count as the same. */
export class NoteWarnings {
  readonly #emitted = new Set<string>()

  /** `text` is the program that the notes are about. */
  emit(text: string, notes: readonly Note[]): void {
    if (this.#emitted.size > LIMITS.noteWarningsMax) return
    const program = describeProgram(text)
    for (const { message, position } of notes) {
      const key = `${program}\n${position.line}\n${message.replace(QUOTED_VALUES, '?')}`
      if (this.#emitted.has(key)) continue
      this.#emitted.add(key)
      if (this.#emitted.size > LIMITS.noteWarningsMax) return warn('further notes are only reported in result.notes')
      const shown = program.length > SHOWN_LENGTH ? `${program.slice(0, SHOWN_LENGTH)}…` : program
      warn(`${message} in: ${shown}`)
    }
  }
}

function describeProgram(text: string): string {
  try {
    return programName(text) ?? withoutLiterals(text, KEY_LENGTH)
  } catch {
    // A newer server accepts tokens that this library does not know. The program has run, so the call must not fail.
    return 'a program with newer syntax'
  }
}

function warn(message: string): void {
  process.emitWarning(message, { type: 'DecreeWarning', code: 'DECREE_NOTE' })
}
