import { createInterface, type Key } from 'node:readline'
import { PassThrough } from 'node:stream'

/** The number of changes that can be undone. */
const UNDO_MAX = 1_000

/**
 * The text being edited at the prompt, and the cursor position. Editing within a line is delegated to node:readline.
 */
export class Draft {
  text = ''
  /** The cursor position, as an offset into `text`. */
  cursor = 0
  readonly #undo: { readonly text: string; readonly cursor: number }[] = []
  /** This readline interface has no output stream, so it edits the line without drawing it. */
  readonly #readline = createInterface({ input: new PassThrough(), terminal: true, historySize: 0 })

  get lineStart(): number {
    return this.text.slice(0, this.cursor).lastIndexOf('\n') + 1
  }

  get lineEnd(): number {
    return `${this.text}\n`.indexOf('\n', this.cursor)
  }

  /** Clears the text and the undo history. Previously cut text can still be pasted with Ctrl-Y. */
  reset(): void {
    this.set('')
    this.#undo.length = 0
  }

  set(text: string, cursor = text.length): void {
    if (text !== this.text) this.#undo.push({ text: this.text, cursor: this.cursor })
    if (this.#undo.length > UNDO_MAX) this.#undo.shift()
    this.text = text
    this.cursor = cursor
  }

  /** Inserts text at the cursor, or in place of a range. The cursor moves to the end of the new text. */
  insert(text: string, from = this.cursor, to = this.cursor): void {
    this.set(this.text.slice(0, from) + text + this.text.slice(to), from + text.length)
  }

  /** Moves the cursor to the previous or next line. Returns false if there is none. */
  moveLine(step: -1 | 1): boolean {
    const column = [...this.text.slice(this.lineStart, this.cursor)].length
    const target = step < 0 ? this.lineStart - 1 : this.lineEnd + 1
    if (target < 0 || target > this.text.length) return false
    this.cursor = target
    const line = [...this.text.slice(this.lineStart, this.lineEnd)]
    this.cursor = this.lineStart + line.slice(0, column).join('').length
    return true
  }

  /**
   * Handles a keystroke that inserts text, deletes text or moves the cursor horizontally. The arguments are the fields
   * of a `Keystroke`.
   */
  press(name: string, text: string, key: Key): void {
    const { cursor, lineStart, lineEnd } = this
    const isAfterBreak = cursor === lineStart && cursor > 0
    const isBeforeBreak = cursor === lineEnd && cursor < this.text.length
    if (name === 'undo') Object.assign(this, this.#undo.pop())
    else if (text !== '') this.insert(text)
    else if (isAfterBreak && name === 'left') this.cursor -= 1
    else if (isBeforeBreak && name === 'right') this.cursor += 1
    else if (isAfterBreak && name === 'backspace') this.insert('', cursor - 1)
    else if (isBeforeBreak && (name === 'delete' || name === 'ctrl-k')) this.insert('', cursor, cursor + 1)
    else {
      Object.assign(this.#readline, { line: this.text.slice(lineStart, lineEnd), cursor: cursor - lineStart })
      this.#readline.write(null, key)
      this.insert(this.#readline.line, lineStart, lineEnd)
      this.cursor = lineStart + this.#readline.cursor
    }
  }
}
