/** More of a text from elsewhere is not logged. */
const UNITS_MAX = 500

/** Characters that begin a line, move the cursor of a terminal, or change the direction of the text around them. */
const CONTROLS = /[\p{Cc}\u2028\u2029\u200e\u200f\u202a-\u202e\u2066-\u2069]/gu

/** Escapes what could make a part of a log line look like another line. */
export function onOneLine(text: string): string {
  return text.replace(CONTROLS, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

/** The beginning of a text that others have sent, for the log. */
export function loggable(text: string): string {
  return onOneLine(text.length > UNITS_MAX ? `${text.slice(0, UNITS_MAX)}…` : text)
}
