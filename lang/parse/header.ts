import { isWordStart, wordEnd } from './literal-text.ts'

/** Whether a text begins with `module` and another word. No statement begins that way. */
export function isModule(text: string): boolean {
  const start = skipSpace(text, 0)
  if (!text.startsWith('module', start)) return false
  const end = wordEnd(text, start)
  return end - start === 'module'.length && isWordStart(text.charCodeAt(skipSpace(text, end)))
}

/** Returns the offset after the white space and comments that begin at `start`. */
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
