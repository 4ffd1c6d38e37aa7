/** A line of source code. */
export interface Line {
  /** The file's name within its directory. Present only if the module is a directory. */
  readonly file?: string | undefined
  /** Starts at 1. */
  readonly line: number
}

/** A position in the text of a program. The column starts at 1, and counts code points. */
export interface Position extends Line {
  readonly column: number
}

/** The output of one `log` statement, and the statement's line in the source. */
export interface LogLine extends Line {
  readonly text: string
}

/** Returns `orders.decree:3`, or `line 3` if there is no file. */
export function formatLine({ file, line }: Line): string {
  return file === undefined ? `line ${line}` : `${file}:${line}`
}

/** Appends a position to a message. */
export function withPosition(sentence: string, position: Position): string {
  return `${sentence} (${formatLine(position)}${position.file === undefined ? ', column ' : ':'}${position.column})`
}

export function comparePositions(a: Position, b: Position): number {
  if (a.file !== b.file) return (a.file ?? '') < (b.file ?? '') ? -1 : 1
  return a.line - b.line || a.column - b.column
}

/** Removes the property `file` if it is undefined, as it is in a decoded message. */
export function withOptionalFile<T extends Line>({ file, ...rest }: T): T {
  return (file === undefined ? rest : { file, ...rest }) as T
}

/** Matches the position at the end of the first line of an error, and of each note that follows it. */
const POSITION = / \(line (\d+), column (\d+)\)(?=\n|$)/g
const POSITION_IN_FILE = / \((?:[^()\n]|\([^()\n]*\)){1,255}\.decree:\d+:\d+\)(?=\n|$)/g

/** Removes the position from a message, for a reader who cannot see the program or sees the position elsewhere. */
export function withoutPosition(message: string): string {
  return message.replace(POSITION, '').replace(POSITION_IN_FILE, '')
}

/** Moves a message's position up by one line, for a reader who cannot see the program's first line. */
export function withPreviousLine(message: string): string {
  return message.replace(POSITION, (_, line, column) => ` (line ${Math.max(1, Number(line) - 1)}, column ${column})`)
}

/** Matches the line breaks that text editors recognize: CRLF, CR and LF. */
const LINE_END = /\r\n|\r|\n/g

export function hasLineEnd(text: string): boolean {
  return /[\r\n]/.test(text)
}

/** Returns the offset of the first line break at or after `offset`, or the text's length if there is none. */
export function lineEnd(text: string, offset: number): number {
  const next = text.slice(offset).search(/[\r\n]/)
  return next === -1 ? text.length : offset + next
}

/** In the joined source of a directory, each file follows a line with this comment and its name. */
export const FILE_MARKER = '// decree-file: '
const MARKER_LINE = new RegExp(`(?:^|\\n)${FILE_MARKER}([^\\r\\n]{1,255})(?=\\n)`, 'g')

/** The offsets of a file's text in a source. */
export interface FileRange {
  readonly name: string | undefined
  readonly start: number
  readonly end: number
}

/** Splits a joined source (see `joinFiles`). A text that does not begin with a marker is one file without a name. */
export function filesIn(text: string): readonly FileRange[] {
  const markers = text.startsWith(FILE_MARKER) ? [...text.matchAll(MARKER_LINE)] : []
  if (markers[0]?.index !== 0) return [{ name: undefined, start: 0, end: text.length }]
  return markers.map(({ 0: line, 1: name, index }, at) => ({
    name,
    start: index + line.length + 1,
    end: markers[at + 1]?.index ?? text.length,
  }))
}

/** Converts an offset in UTF-16 code units to a position. The offset may equal the text's length. */
export function positionAt(text: string, offset: number): Position {
  return locator(text)(offset)
}

/** Returns a function like `positionAt` that must be called with ascending offsets, and reads the text only once. */
export function locator(text: string): (offset: number) => Position {
  const files = filesIn(text)
  let index = 0
  let from = files[0]?.start ?? 0
  let line = 1
  let column = 1
  return (offset) => {
    for (let next = files[index + 1]; next !== undefined && next.start <= offset; next = files[index + 1]) {
      index += 1
      from = next.start
      line = 1
      column = 1
    }
    // The extra character completes a CRLF.
    const found = lineAt(text.slice(from, offset + 1), offset - from)
    line += found.line - 1
    column = (found.line === 1 ? column : 1) + codePoints(text.slice(from + found.start, offset))
    from = offset
    const file = files[index]?.name
    return file === undefined ? { line, column } : { file, line, column }
  }
}

/** Converts a line and column to an offset in UTF-16 code units. Returns undefined if the text has no such line. */
export function offsetAt(text: string, { file, line, column }: Position): number | undefined {
  const found = filesIn(text).find(({ name }) => name === file)
  if (found === undefined) return undefined
  let offset = found.start
  let above = line - 1
  if (above > 0) {
    for (const end of text.slice(found.start, found.end).matchAll(LINE_END)) {
      offset = found.start + end.index + end[0].length
      above -= 1
      if (above === 0) break
    }
  }
  if (above > 0) return undefined
  for (let left = column - 1; left > 0 && offset < text.length; left -= 1) {
    offset += (text.codePointAt(offset) ?? 0) > 0xffff ? 2 : 1
  }
  return offset
}

/**
 * Returns two lines: the source line that contains `offset`, and a caret that points at that offset. If the source line
 * is long, only the part around the caret is shown.
 */
export function excerptAt(text: string, offset: number): string {
  const { start, end } = lineAt(text, offset)
  // `BEFORE_MAX` and `AFTER_MAX` count code points, and a code point can take two UTF-16 code units. Slice enough text
  // for the worst case, then trim the excess.
  let before = Array.from(text.slice(Math.max(start, offset - 2 * BEFORE_MAX - 2), offset))
  let after = Array.from(text.slice(offset, Math.min(end, offset + 2 * AFTER_MAX + 2)))
  if (before.length > BEFORE_MAX || start < offset - 2 * BEFORE_MAX - 2) before = ['…', ...before.slice(-BEFORE_MAX)]
  if (after.length > AFTER_MAX || end > offset + 2 * AFTER_MAX + 2) after = [...after.slice(0, AFTER_MAX), '…']
  const pad = before.map((character) => (character === '\t' ? '\t' : ' ')).join('')
  return `${printable([...before, ...after])}\n${pad}^`
}

/** Finds the line that contains `offset`. Returns its 1-based line number and its start and end offsets. */
function lineAt(text: string, offset: number): { readonly line: number; readonly start: number; readonly end: number } {
  let line = 1
  let start = 0
  for (const end of text.matchAll(LINE_END)) {
    const next = end.index + end[0].length
    if (next > offset) return { line, start, end: end.index }
    line += 1
    start = next
  }
  return { line, start, end: text.length }
}

export function codePoints(text: string): number {
  let count = 0
  for (const _ of text) count += 1
  return count
}

/**
 * Joins the characters, replacing unprintable ones with U+FFFD. Control characters would move the terminal's cursor,
 * and lone surrogates cannot be sent as UTF-8.
 */
function printable(characters: readonly string[]): string {
  return characters
    .map((character) => (UNPRINTABLE.test(character) ? '\ufffd' : character))
    .join('')
    .trimEnd()
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: the pattern is meant to match control characters.
const UNPRINTABLE = /[\u0000-\u0008\u000a-\u000c\u000e-\u001f\u007f-\u009f]|\p{Surrogate}/u

/**
 * To fit in a terminal, an excerpt shows at most `BEFORE_MAX` code points before the caret and `AFTER_MAX` code points
 * from the caret onward.
 */
const BEFORE_MAX = 60
const AFTER_MAX = 40
