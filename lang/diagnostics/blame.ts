import { LanguageError, SourceTextError, TokenError } from '../errors.ts'
import { scan } from '../parse/scan.ts'
import {
  excerptAt,
  formatLine,
  type Line,
  locator,
  type Position,
  positionAt,
  withOptionalFile,
  withPosition,
} from '../source.ts'

/** Runs `act`, and converts any TokenError into a LanguageError that points to a line and column of `text`. */
export function withSourcePositions<T>(text: string, withExcerpt: boolean, act: () => T): T {
  try {
    return act()
  } catch (error) {
    if (error instanceof TokenError) throw languageError(error, text, withExcerpt)
    throw error
  }
}

/**
 * Converts a TokenError into a user-facing LanguageError. If `withExcerpt` is set, the message includes the source line
 * with a caret under the error.
 */
export function languageError(fault: TokenError, text: string, withExcerpt: boolean): LanguageError {
  const { code, message, limit, parameter, indexHash, alsoAt } = fault
  const offset = offsetOf(fault, text)
  if (offset === undefined) return new LanguageError(code, message, { limit, parameter, indexHash })
  const position = positionAt(text, offset)
  const other = formatLine(alsoAt === undefined ? position : tokenPosition(text, alsoAt))
  const sentence = withPosition(
    other === formatLine(position) ? message : `${message}; the other one is at ${other}`,
    position,
  )
  const excerpt = withExcerpt ? `\n${excerptAt(text, offset)}` : ''
  return new LanguageError(code, sentence + excerpt, { position, limit, parameter, indexHash })
}

/**
 * Returns the error's offset in `text`, in UTF-16 code units. A TokenError stores only a token index, so the text has
 * to be tokenized again.
 */
function offsetOf(fault: TokenError, text: string): number | undefined {
  if (fault instanceof SourceTextError) return fault.offset
  return fault.at === undefined ? undefined : (tokenOffsets(text)[fault.at] ?? text.length)
}

/** Returns the offset at which each token of `text` starts. */
export function tokenOffsets(text: string): readonly number[] {
  const offsets: number[] = []
  scan(text, { token: (start) => offsets.push(start) })
  return offsets
}

/** Returns the line on which each token of `text` starts. The tokens of one line share an object. */
export function tokenLines(text: string): readonly Line[] {
  const locate = locator(text)
  let last: Line | undefined
  return tokenOffsets(text).map((offset) => {
    const { file, line } = locate(offset)
    if (last?.line !== line || last.file !== file) last = withOptionalFile({ file, line })
    return last
  })
}

/** Returns the position of the token with the index `at`. */
export function tokenPosition(text: string, at = 0): Position {
  return positionAt(text, tokenOffsets(text)[at] ?? 0)
}
