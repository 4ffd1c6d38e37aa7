/**
 * Matches control characters, bidirectional marks and invisible characters. Tabs and line endings are excluded.
 * Zero-width joiners are also excluded, because emoji and some languages need them.
 */
const HIDDEN =
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the pattern is meant to match control characters.
  /[\0-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\xad\u061c\u180e\u200b\u200e\u200f\u2028-\u202e\u2060-\u206f\ufeff]|\udb40[\udc00-\udc7f]|\r(?!\n)/g

/**
 * Replaces invisible and control characters with escapes such as `\u202e`. The escaping does not change the meaning of
 * JSON text or of a program's string literals.
 */
export function escapeInvisible(text: string): string {
  return text.replace(HIDDEN, (hidden) => {
    return hidden.replace(/./gs, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
  })
}

/** Quotes the text as a JSON string, which is also a valid string literal in a program. */
export function quoted(text: string): string {
  return escapeInvisible(JSON.stringify(text))
}
