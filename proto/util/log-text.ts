/** Untrusted text is truncated to this length in the log. */
const TEXT_LENGTH_MAX = 500

/** Matches characters that break a line, move the terminal cursor, or change the text direction. */
const CONTROLS = /[\p{Cc}\u2028\u2029\u200e\u200f\u202a-\u202e\u2066-\u2069]/gu

/** Escapes characters that could be used to forge a log line. */
export function escapeControlCharacters(text: string): string {
  return text.replace(CONTROLS, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

/** Truncates and escapes untrusted text for logging. */
export function loggable(text: string): string {
  return escapeControlCharacters(text.length > TEXT_LENGTH_MAX ? `${text.slice(0, TEXT_LENGTH_MAX)}…` : text)
}
