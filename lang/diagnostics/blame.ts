import { LanguageError, TextFault, TokenError } from '../errors.ts'
import { scan } from '../parse/scan.ts'
import { excerptAt, positionAt } from '../source.ts'

/** Runs `act`, and converts any TokenError about the text into a LanguageError. */
export function withSourcePositions<T>(text: string, withExcerpt: boolean, act: () => T): T {
  try {
    return act()
  } catch (error) {
    if (error instanceof TokenError) throw languageError(error, text, withExcerpt)
    throw error
  }
}

/** Converts a TokenError into the error for users. `withExcerpt` adds the line of the text and a caret. */
export function languageError(fault: TokenError, text: string, withExcerpt: boolean): LanguageError {
  const { code, message, limit, parameter } = fault
  const offset = offsetOf(fault, text)
  if (offset === undefined) return new LanguageError(code, message, { limit, parameter })
  const position = positionAt(text, offset)
  const sentence = `${message} (line ${position.line}, column ${position.column})`
  const excerpt = withExcerpt ? `\n${excerptAt(text, offset)}` : ''
  return new LanguageError(code, sentence + excerpt, { position, limit, parameter })
}

/** The error's offset in UTF-16 units. A TokenError contains only the number of a token, so the text is scanned again. */
function offsetOf(fault: TokenError, text: string): number | undefined {
  if (fault instanceof TextFault) return fault.offset
  if (fault.at === undefined) return undefined
  const { at } = fault
  let offset = text.length
  let count = 0
  scan(text, {
    token: (start) => {
      if (count++ === at) offset = start
    },
  })
  return offset
}
