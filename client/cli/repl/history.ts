import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { parsePath } from '../../../proto/util/path.ts'
import { VARIABLES, variable } from '../../environment.ts'
import { UsageError } from '../usage.ts'

/** The number of entries kept in the history file. */
export const HISTORY_ENTRIES_MAX = 1_000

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

/**
 * The history of the prompt, with one entry per program, however many lines it has. node:readline uses `list` and adds
 * each line to it as an entry of its own; `restore` removes those.
 */
export class History {
  /** The latest entry comes first. */
  readonly list: string[]
  #entries: readonly string[]
  readonly #file: string

  constructor(file: string) {
    this.#file = file
    this.#entries = load(file)
    this.list = [...this.#entries]
  }

  /** Adds an entry until the REPL ends. */
  hold(text: string): void {
    this.#entries = [text, ...this.#entries.filter((each) => each !== text)].slice(0, HISTORY_ENTRIES_MAX)
    this.restore()
  }

  add(text: string): void {
    this.hold(text)
    // Works without a file if it cannot be written.
    try {
      appendFileSync(this.#file, `${text.replaceAll('\n', LINE_END)}\n`, { mode: 0o600 })
    } catch {}
  }

  restore(): void {
    this.list.splice(0, this.list.length, ...this.#entries)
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
