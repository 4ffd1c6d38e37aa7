import { SourceTextError } from '../errors.ts'
import { positionAt } from '../source.ts'
import { abbreviate } from './abbreviate.ts'

/** This module builds the errors for invalid characters and literals. All offsets are in UTF-16 code units. */

/** The error for a character that cannot begin a token. */
export function unexpectedCharacter(text: string, at: number): SourceTextError {
  const character = String.fromCodePoint(text.codePointAt(at) ?? 0)
  if (!character.isWellFormed()) return loneSurrogate('the program', at)
  if (character === '`') return syntaxError('backticks are not quotes; a template is written $"text {value}"', at)
  if (QUOTES.includes(character)) return syntaxError('strings need straight quotes', at)
  const code = `U+${(character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0')}`
  const [what, advice] = describeCharacter(character, code)
  return syntaxError(`${what} is allowed only in strings and comments${advice}`, at)
}

function describeCharacter(character: string, code: string): readonly [what: string, advice: string] {
  if (SPACE.test(character)) return [`a special space (${code})`, '; write an ordinary one']
  if (INVISIBLE.test(character)) return [`the invisible character ${code}`, '; delete it']
  if (character === '#') return [`the character # (${code})`, '; a comment begins with //']
  if (LETTER.test(character)) {
    // Show only the code point of a combining mark, because the mark itself would attach to the preceding character in
    // the message.
    const what = MARK.test(character) ? code : `${character} (${code})`
    return [`the character ${what}`, '; names are made of A-Z, a-z, 0-9 and _']
  }
  return [`the character ${VISIBLE.test(character) ? `${character} (${code})` : code}`, '']
}

/**
 * Builds the error for an unterminated string that begins at `start`.
 *
 * The missing quote may really belong to an earlier string, which then swallowed the next opening quote. If an earlier
 * string spans several lines, pass its offset as `suspect` so the error can mention it.
 */
export function unclosedString(text: string, start: number, suspect: number | undefined): SourceTextError {
  const sentence = 'this string has no closing quote'
  if (OPEN_TEMPLATE.test(text.slice(Math.max(0, start - 200), start))) {
    return syntaxError(`${sentence}, or the template before it lacks a }`, start)
  }
  if (suspect === undefined) return syntaxError(sentence, start)
  const { line } = positionAt(text, suspect)
  return syntaxError(`${sentence}; or the string that begins in line ${line} was meant to end there`, start)
}

/** The error for an invalid escape sequence. `at` is the offset of the backslash. */
export function invalidEscape(text: string, at: number): SourceTextError {
  const character = String.fromCodePoint(text.codePointAt(at + 1) ?? 0)
  if (character === 'u') return syntaxError('\\u needs four hexadecimal digits', at)
  const written = VISIBLE.test(character) ? `\\${character}` : 'this'
  return syntaxError(`${written} is not a valid escape; for a backslash write \\\\ (the escapes are ${ESCAPES})`, at)
}

/** Builds the error for a malformed number. The `written` parameter is the number's source text. */
export function invalidNumber(written: string, at: number): SourceTextError {
  const reason = PADDED.test(written)
    ? 'it begins with 0'
    : TIME.test(written)
      ? 'a duration is a whole number with ms, s, m, h or d, such as 90m'
      : written.includes('_')
        ? 'an underscore must be between two digits'
        : 'a number consists of digits, with a decimal point or an exponent for a float'
  return syntaxError(`${abbreviate(written)} is not a valid number: ${reason}`, at)
}

export function unclosedComment(at: number): SourceTextError {
  return syntaxError('this comment has no closing */', at)
}

/** The error for a lone surrogate. `what` describes the text that contains it. */
export function loneSurrogate(what: string, at: number): SourceTextError {
  return syntaxError(`${what} contains half of a surrogate pair, which is not a character`, at)
}

function syntaxError(message: string, at: number): SourceTextError {
  return new SourceTextError({ code: 'syntax_error', message }, at)
}

const QUOTES = '‘’“”«»'
const OPEN_TEMPLATE = /\$["'][^"']*\{[^{}"']*$/
const SPACE = /\p{Z}/u
const INVISIBLE = /\p{Cf}/u
const LETTER = /[\p{L}\p{M}\p{N}]/u
const MARK = /\p{M}/u
const VISIBLE = /[\p{L}\p{N}\p{P}\p{S}]/u
const PADDED = /^0_?\d/
const TIME = /^[\d._]+(ms|[smhdwy])/i
const ESCAPES = '\\" \\\' \\\\ \\/ \\b \\f \\n \\r \\t and \\u with four digits'
