import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { parsePath } from '../../../proto/util/path.ts'
import { reasonOf } from '../../../proto/util/reason.ts'
import { VARIABLES, variable } from '../../environment.ts'
import { UsageError } from '../usage.ts'

/** The maximum number of entries that the REPL remembers. */
const HISTORY_ENTRIES_MAX = 1_000

/**
 * Returns the path of the REPL history file: `DECREE_HISTORY` if set, otherwise `~/.decree_history`. Throws
 * `UsageError` if the path is invalid.
 */
export function historyFile(): string {
  const file = variable('history')
  if (file === undefined) return join(homedir(), '.decree_history')
  try {
    return parsePath(file)
  } catch (error) {
    throw new UsageError(`${VARIABLES.history}: ${reasonOf(error)}`)
  }
}

/** The REPL's input history. A multi-line program is stored as a single entry. */
export class History {
  /** The previous inputs, newest first. */
  entries: readonly string[]
  readonly #file: string
  /**
   * The list that the arrow keys step through. It holds the typed text, followed by the history entries that start with
   * that text.
   */
  #matches: readonly string[] = []
  #position = 0

  constructor(file: string) {
    this.#file = file
    this.entries = [...new Set(load(file))]
  }

  add(text: string): void {
    this.#matches = []
    if (text === '') return
    this.entries = [...new Set([text, ...this.entries])].slice(0, HISTORY_ENTRIES_MAX)
    // If the file cannot be written, keep the history in memory only.
    try {
      appendFileSync(this.#file, `${text.replaceAll('\n', LINE_END)}\n`, { mode: 0o600 })
    } catch {}
  }

  /**
   * Steps through the history entries that start with the typed text. `step` is 1 for an older entry and -1 for a newer
   * one. Returns undefined if there are no more matches.
   *
   * Editing the input starts a new search. Stepping past the newest match restores the typed text.
   */
  recall(text: string, step: number): string | undefined {
    if (text !== this.#matches[this.#position]) {
      this.#matches = [text, ...this.entries.filter((entry) => entry !== text && entry.startsWith(text))]
      this.#position = 0
    }
    const match = this.#matches[this.#position + step]
    if (match !== undefined) this.#position += step
    return match
  }
}

/** Loads the history file, newest entry first. Returns an empty list if the file cannot be read. */
function load(file: string): readonly string[] {
  try {
    const lines = readFileSync(file, 'utf8')
      .split('\n')
      .filter((line) => line !== '')
    const kept = lines.slice(-HISTORY_ENTRIES_MAX)
    if (lines.length > 2 * HISTORY_ENTRIES_MAX) writeFileSync(file, `${kept.join('\n')}\n`, { mode: 0o600 })
    return kept.map((line) => line.replaceAll(LINE_END, '\n')).reverse()
  } catch {
    return []
  }
}

/** The character that stands in for line breaks in the history file, where each entry must fit on one line. */
const LINE_END = '\r'
