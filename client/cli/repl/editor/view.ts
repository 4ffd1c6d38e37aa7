import { clearScreenDown, cursorTo, moveCursor } from 'node:readline'
import { type HighlightStyle, highlight } from '../../../../lang/tools/highlight.ts'
import { escapeInvisible } from '../../../../lang/tools/visible.ts'
import type { OutputStream } from '../../shared-options.ts'
import { truncate, widthOf } from '../../width.ts'
import { paint, showsColours } from '../colours.ts'
import { CONTINUATION, PROMPT } from '../reader.ts'

interface Content {
  readonly text: string
  readonly cursor: number
}

interface Layout {
  /**
   * The text, split into screen rows. If a long line spans several rows, only its last row ends with a line break. This
   * leaves the wrapping to the terminal, so that the user can copy the line in one piece.
   */
  readonly rows: readonly string[]
  readonly cursor: { readonly row: number; readonly column: number }
}

/**
 * Renders the text being edited, redrawing it in place. Text that is taller than the terminal scrolls to keep the
 * cursor visible.
 */
export class View {
  readonly #output: OutputStream
  #drawn: Content | undefined
  /** The scroll position: the index of the first visible row of text. */
  #top = 0

  constructor(output: OutputStream) {
    this.#output = output
  }

  /** Redraws the draft, with `hint` below it. */
  draw(content: Content, hint: string): void {
    const output = this.#output
    const { rows, cursor } = this.#layOut(content)
    const hints = this.#hintRows(hint)
    const height = Math.max(1, this.#height - hints.length)
    output.cork()
    this.#erase()
    this.#top = Math.max(0, cursor.row - height + 1, Math.min(this.#top, cursor.row, rows.length - height))
    const shown = rows.slice(this.#top, this.#top + height)
    output.write([shown.join('').replace(/\n$/, ''), ...hints].join('\n'))
    moveCursor(output, 0, cursor.row - this.#top - (shown.length + hints.length - 1))
    cursorTo(output, cursor.column)
    output.uncork()
    this.#drawn = { text: content.text, cursor: content.cursor }
  }

  /** Prints the final text in full, and moves the cursor to the next line. */
  finish(text: string): void {
    this.#erase()
    this.#output.write(`${this.#layOut({ text, cursor: -1 }).rows.join('')}\n`)
  }

  clearScreen(): void {
    this.#output.write('\x1b[H\x1b[J')
    this.#drawn = undefined
  }

  get #width(): number {
    return this.#output.columns || 80
  }

  get #height(): number {
    return this.#output.rows || 24
  }

  #erase(): void {
    if (this.#drawn === undefined) return
    // Move up to the first visible row. A resize may have rewrapped the lines since the last draw, so recompute the
    // layout.
    moveCursor(this.#output, 0, Math.min(0, this.#top - this.#layOut(this.#drawn).cursor.row))
    // Start erasing at the second column. If erasing starts at the top-left cell, some terminals copy the screen to the
    // scrollback buffer. The next output overwrites the skipped cell.
    cursorTo(this.#output, 1)
    clearScreenDown(this.#output)
    cursorTo(this.#output, 0)
    this.#drawn = undefined
  }

  /** Word-wraps a hint, truncating it to half the screen height. */
  #hintRows(hint: string): readonly string[] {
    const rows = escapeInvisible(hint).match(new RegExp(`\\S.{0,${this.#width - 1}}(?= |$)|\\S+`, 'g')) ?? []
    const max = Math.floor(this.#height / 2)
    return (rows.length > max ? [...rows.slice(0, max - 1), '…'] : rows).map((row) => truncate(row, this.#width))
  }

  #layOut({ text, cursor: target }: Content): Layout {
    const looks = new Array<HighlightStyle | undefined>(text.length)
    const isColoured = showsColours(this.#output) && !text.startsWith('.')
    if (isColoured) {
      for (const { look, start, end } of highlight(text)) looks.fill(look, start, end)
    }
    const rows = [PROMPT]
    let column = PROMPT.length
    let cursor = { row: 0, column }
    let offset = 0
    for (const character of `${text}\n`) {
      // If the cursor is at the end of a line, add a space so that it has a screen cell to occupy.
      const lineEnd = offset === target ? ' ' : ''
      const cells = character === '\n' ? lineEnd : character === '\t' ? '  ' : escapeInvisible(character)
      for (const [index, cell] of [...cells].entries()) {
        const width = widthOf(cell)
        if (column + width > this.#width) {
          rows.push('')
          column = 0
        }
        if (offset === target && index === 0) cursor = { row: rows.length - 1, column }
        rows[rows.length - 1] += character === '\n' ? cell : paint(cell, looks[offset])
        column += width
      }
      if (character === '\n' && offset < text.length) {
        rows[rows.length - 1] += '\n'
        rows.push(CONTINUATION)
        column = CONTINUATION.length
      }
      offset += character.length
    }
    return { rows, cursor }
  }
}
