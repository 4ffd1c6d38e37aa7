import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { parsePath } from '../../../proto/util/path.ts'
import { VARIABLES, variable } from '../../environment.ts'
import { UsageError } from '../usage.ts'

/** The number of entries kept in the history file. */
const HISTORY_ENTRIES_MAX = 1_000

/** The file with the REPL's history: `DECREE_HISTORY`, or `~/.decree_history`. Throws `UsageError`. */
export function historyFile(): string {
  const file = variable('history')
  if (file === undefined) return join(homedir(), '.decree_history')
  try {
    return parsePath(file)
  } catch (error) {
    throw new UsageError(`${VARIABLES.history}: ${error instanceof Error ? error.message : String(error)}`)
  }
}

/** The history of the prompt, with one entry per program, however many lines it has. */
export class History {
  /** The latest entry comes first. */
  entries: readonly string[]
  readonly #file: string
  /** The texts that the arrow keys step through: what was typed, and then the entries that start with it. */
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
   * Returns the next older (1) or newer (-1) match, if any. Edited text starts a new search, so edits are never lost.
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

/** Returns an empty list if the file cannot be read. */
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

/** Replaces line breaks within an entry, since each entry is one line of the file. */
const LINE_END = '\r'
