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
  for (let end = start; ; end = COMMENT.lastIndex) {
    while (isSpace(text[end])) end++
    COMMENT.lastIndex = end
    if (text[end] !== '/' || !COMMENT.test(text)) return end
  }
}

const COMMENT = /\/\/[^\r\n]*|\/\*.*?\*\//sy

function isSpace(character: string | undefined): boolean {
  return character === ' ' || character === '\t' || character === '\r' || character === '\n'
}
