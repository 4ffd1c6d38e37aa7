import { Writable } from 'node:stream'

interface Cell {
  readonly character: string
  /** The ANSI code of the character's style, such as `34`; empty for plain text. */
  readonly style: string
}

/**
 * A minimal terminal emulator for testing node:readline prompts and `client top`. It supports colours, erasing, and
 * moving, saving and restoring the cursor. It throws on unknown escape sequences.
 */
export class Screen extends Writable {
  readonly isTTY = true
  columns: number
  rows: number
  readonly #cells: (Cell | undefined)[][] = [[]]
  readonly #hasColors: boolean
  #row = 0
  #column = 0
  #style = ''
  #saved: readonly [number, number] = [0, 0]
  #isBracketedPaste = false
  #isAlternate = false
  #hasCursor = true

  constructor({ columns = 80, rows = 24, colours = true } = {}) {
    super({ decodeStrings: false })
    this.columns = columns
    this.rows = rows
    this.#hasColors = colours
  }

  hasColors(): boolean {
    return this.#hasColors
  }

  /** The text of each line. */
  get lines(): readonly string[] {
    return this.#cells.map((cells) =>
      cellsOf(cells)
        .map(({ character }) => character)
        .join('')
        .trimEnd(),
    )
  }

  /**
   * Returns a line's coloured spans from left to right. Each span is an ANSI code followed by text, e.g. `34 hello`.
   */
  styles(row: number): readonly string[] {
    const chunks: { style: string; text: string }[] = []
    for (const { character, style } of cellsOf(this.#cells[row] ?? [])) {
      const last = chunks.at(-1)
      if (last?.style === style) last.text += character
      else chunks.push({ style, text: character })
    }
    return chunks.filter(({ style }) => style !== '').map(({ style, text }) => `${style} ${text}`)
  }

  /** Whether bracketed paste mode is on. */
  get isBracketedPaste(): boolean {
    return this.#isBracketedPaste
  }

  /** Whether the alternate screen is active. This fake uses a single buffer for the main and alternate screens. */
  get isAlternate(): boolean {
    return this.#isAlternate
  }

  get hasCursor(): boolean {
    return this.#hasCursor
  }

  get cursor(): readonly [row: number, column: number] {
    return [this.#row, this.#column]
  }

  override _write(chunk: string | Buffer, _encoding: BufferEncoding, done: () => void): void {
    const chunks = String(chunk).match(TOKENS) ?? []
    for (const chunk of chunks) this.#processToken(chunk)
    done()
  }

  #processToken(chunk: string): void {
    if (chunk === '\n') {
      this.#row += 1
      this.#column = 0
    } else if (chunk === '\r') this.#column = 0
    else if (chunk === '\x1b7') this.#saved = [this.#row, this.#column]
    else if (chunk === '\x1b8') [this.#row, this.#column] = this.#saved
    else if (chunk.startsWith(BRACKETED_PASTE)) this.#isBracketedPaste = chunk.endsWith('h')
    else if (chunk.startsWith(ALTERNATE)) this.#isAlternate = chunk.endsWith('h')
    else if (chunk.startsWith(CURSOR)) this.#hasCursor = chunk.endsWith('h')
    else if (chunk.startsWith('\x1b')) this.#sequence(chunk)
    else {
      if (this.#column === this.columns) this.#processToken('\n')
      const cells = this.#line(this.#row)
      cells[this.#column] = { character: chunk, style: this.#style }
      this.#column += 1
    }
    this.#line(this.#row)
  }

  #sequence(sequence: string): void {
    const [, digits = '', letter] = SEQUENCE.exec(sequence) ?? []
    const count = digits === '' ? 1 : Number(digits)
    switch (letter) {
      case 'A':
        this.#row = Math.max(0, this.#row - count)
        return
      case 'B':
        this.#row += count
        return
      case 'C':
        this.#column = Math.min(this.columns - 1, this.#column + count)
        return
      case 'D':
        this.#column = Math.max(0, this.#column - count)
        return
      case 'G':
        this.#column = count - 1
        return
      case 'H':
        if (digits !== '') break
        this.#row = 0
        this.#column = 0
        return
      case 'J':
        if (digits !== '0' && digits !== '') break
        this.#cells.length = this.#row + 1
        this.#line(this.#row).length = Math.min(this.#line(this.#row).length, this.#column)
        return
      case 'K':
        this.#line(this.#row).length = Math.min(this.#line(this.#row).length, this.#column)
        return
      case 'm':
        this.#style = digits === '0' ? '' : digits
        return
      default:
    }
    throw new Error(`unsupported escape sequence ${JSON.stringify(sequence)}`)
  }

  #line(row: number): (Cell | undefined)[] {
    while (this.#cells.length <= row) this.#cells.push([])
    return this.#cells[row] ?? []
  }
}

function cellsOf(cells: readonly (Cell | undefined)[]): readonly Cell[] {
  return Array.from(cells, (cell) => cell ?? { character: ' ', style: '' })
}

const ESCAPE = '\\u001b'
const BRACKETED_PASTE = '\x1b[?2004'
const ALTERNATE = '\x1b[?1049'
const CURSOR = '\x1b[?25'
const TOKENS = new RegExp(`${ESCAPE}\\[[?0-9;]*[A-Za-z]|${ESCAPE}[78]|[\\s\\S]`, 'gu')
const SEQUENCE = new RegExp(`^${ESCAPE}\\[([0-9;]*)([A-Za-z])$`)
