import { isWordStart, wordEnd } from './literal-text.ts'

/** The number of tokens in `module name;`. */
export const HEADER_TOKENS = 3

/**
 * Whether the text is a module, that is, whether it begins with `module` followed by another word. The test is
 * unambiguous, because no statement can begin that way.
 */
export function isModule(text: string): boolean {
  const start = skipSpace(text, 0)
  if (!text.startsWith('module', start)) return false
  const end = wordEnd(text, start)
  return end - start === 'module'.length && isWordStart(text.charCodeAt(skipSpace(text, end)))
}

/** Returns the name and the offsets of `module NAME;`, or undefined if the text does not begin with it. */
export function headerOf(text: string): { name: string; start: number; end: number } | undefined {
  if (!isModule(text)) return undefined
  const start = skipSpace(text, 0)
  const nameStart = skipSpace(text, start + 'module'.length)
  const name = text.slice(nameStart, wordEnd(text, nameStart))
  const last = skipSpace(text, nameStart + name.length)
  return text[last] === ';' ? { name, start, end: last + 1 } : undefined
}

/** Skips any whitespace and comments at `start`, and returns the offset that follows them. */
export function skipSpace(text: string, start: number): number {
  let end = start
  SPACE.lastIndex = start
  while (SPACE.test(text)) end = SPACE.lastIndex
  return end
}

const SPACE = /[ \t\r\n]+|\/\/[^\r\n]*|\/\*.*?\*\//sy
