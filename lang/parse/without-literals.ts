import { scan } from './scan.ts'

/**
 * Removes user data from a program's text: drops the comments, and replaces each string and number with `?`. The result
 * is a single line. If it is longer than `lengthMax`, it is truncated and ends with `…`. Throws a `SourceTextError` if
 * the text cannot be tokenized.
 */
export function withoutLiterals(text: string, lengthMax = Number.POSITIVE_INFINITY): string {
  let written = ''
  // Remember the last token instead of inspecting the end of `written`. V8 concatenates strings lazily, and each
  // inspection would force it to copy the whole string.
  let last = ''
  let at = 0
  scan(text, {
    token(start, end, kind) {
      if (written.length > lengthMax) return
      const token = kind === 'string' || kind === 'int' || kind === 'float' ? '?' : text.slice(start, end)
      const isApart = start > at || (token.startsWith('?') && last.endsWith('?'))
      written += isApart && last !== '' ? ` ${token}` : token
      last = token
      at = end
    },
  })
  return written.length > lengthMax ? `${written.slice(0, lengthMax)}…` : written
}
