import { isWordStart, wordEnd } from './literal-text.ts'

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

/** Skips any whitespace and comments at `start`, and returns the offset that follows them. */
export function skipSpace(text: string, start: number): number {
  let end = start
  SPACE.lastIndex = start
  while (SPACE.test(text)) end = SPACE.lastIndex
  return end
}

const SPACE = /[ \t\r\n]+|\/\/[^\r\n]*|\/\*.*?\*\//sy
