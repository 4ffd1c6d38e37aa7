import { readJson } from '../../../lang/json/read.ts'
import { bytesIn, indentJson, typeOf } from '../api/json-text.ts'

/**
 * How the editor represents a value:
 *
 * - `text`: the contents of a string, without quotes or escapes.
 * - `json`: the JSON text of a value of any type.
 * - `bytes`: a byte string, which is held as JSON text but displayed as a hex dump.
 */
export type Format = (typeof FORMATS)[number]

export const FORMATS = ['text', 'json', 'bytes'] as const

export interface EditorValue {
  readonly format: Format
  readonly text: string
}

/**
 * Chooses the format for editing a value. A string that contains carriage returns is edited as JSON, because the
 * browser would turn unescaped carriage returns into line feeds.
 */
export function toEditorValue(json: string): EditorValue {
  if (typeOf(json) === 'bytes') return { format: 'bytes', text: json }
  const string: string | null = typeOf(json) === 'string' ? JSON.parse(json) : null
  return string === null || string.includes('\r')
    ? { format: 'json', text: indentJson(json) }
    : { format: 'text', text: string }
}

/** The formats in which a value can be shown. */
export function viewsOf(written: EditorValue): readonly Format[] {
  return written.format === 'json' && !isString(written) ? ['json'] : FORMATS
}

/** Renders a value in the format `view`, for display only. To change the value's type, use `convertValue`. */
export function viewOf(written: EditorValue, view: Format): string {
  if (view === 'json') return toJson(written)
  return view === 'text' ? textOf(written) : hexText(bytesOf(written))
}

/** The formats to which a value can be converted without loss. Bytes become text only if they are valid UTF-8. */
export function conversionsOf(written: EditorValue): readonly Format[] {
  const isBinary = written.format === 'bytes' && bytesJson(new TextEncoder().encode(textOf(written))) !== written.text
  return isBinary ? ['json', 'bytes'] : FORMATS
}

/**
 * Changes the type of a value. For example, converting the string `12` to `json` produces the int 12. Converting the
 * same string to `bytes` produces its two UTF-8 bytes.
 */
export function convertValue(written: EditorValue, to: Format): EditorValue {
  if (to === 'json') return { format: to, text: written.text }
  return toEditorValue(to === 'text' ? JSON.stringify(textOf(written)) : bytesJson(bytesOf(written)))
}

function isString(written: EditorValue): boolean {
  return written.text.trimStart().startsWith('"') && validateValue(written) === null
}

function textOf(written: EditorValue): string {
  const { format, text } = written
  if (format === 'bytes') return new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytesIn(text))
  return format === 'json' && isString(written) ? JSON.parse(text) : text
}

function bytesOf(written: EditorValue): Uint8Array {
  const json = toJson(written).trim()
  return typeOf(json) === 'bytes' ? bytesIn(json) : new TextEncoder().encode(textOf(written))
}

/** Encodes bytes as JSON text. */
export function bytesJson(bytes: Uint8Array): string {
  const CHUNK = 0x8000
  let binary = ''
  for (let at = 0; at < bytes.length; at += CHUNK) binary += String.fromCharCode(...bytes.subarray(at, at + CHUNK))
  return `{"$bytes":"${btoa(binary)}"}`
}

/** Formats a hex dump with 16 bytes per line: offset, hex digits and ASCII characters. */
function hexText(bytes: Uint8Array): string {
  const lines: string[] = []
  for (let at = 0; at < bytes.length; at += 16) {
    const line = [...bytes.subarray(at, at + 16)]
    const digits = line.map((byte) => byte.toString(16).padStart(2, '0')).join(' ')
    const characters = line.map((byte) => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : '.')).join('')
    lines.push(`${at.toString(16).padStart(6, '0')}  ${digits.padEnd(47)}  ${characters}`)
  }
  return lines.join('\n')
}

/**
 * Guesses the format of a new value. Chooses `json` if the text is valid JSON, is blank, or starts with `[`, `{` or
 * `"`. Otherwise, chooses `text`.
 */
export function guessFormat(text: string): EditorValue {
  const isJson = /^\s*([[{"]|null\s*$|$)/.test(text) || validateValue({ format: 'json', text }) === null
  return { format: isJson ? 'json' : 'text', text }
}

/** The value as JSON text. */
export function toJson({ format, text }: EditorValue): string {
  return format === 'text' ? JSON.stringify(text) : text
}

/** A validation error in the entered text. */
export interface ValidationError {
  readonly message: string
  /** The error's offset in the text, in UTF-16 code units. */
  readonly at: number
}

/** Validates the text. Returns null if it is a valid value. */
export function validateValue({ format, text }: EditorValue): ValidationError | null {
  if (format !== 'json') return null
  if (text.trim() === '') return { message: 'Enter a value.', at: 0 }
  if (text.trim() === 'null') return { message: 'Null cannot be stored. Delete the key instead.', at: 0 }
  let found: ValidationError | null = null
  const fault = (sentence: string, at: number) => {
    const line = text.slice(0, at).split('\n').length
    found = { message: `This is not valid JSON: ${sentence} (line ${line}).`, at }
    // The parser needs an error to throw. We catch it below and return `found` instead.
    return new Error(sentence)
  }
  try {
    readJson<null>(text, { number: () => null, map: () => null, fault, allowsHalfPairs: false })
  } catch (error) {
    if (found === null) throw error
  }
  return found
}
