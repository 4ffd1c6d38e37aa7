import { scan } from './scan.ts'

/**
 * Returns the program on one line, without comments and with `?` in place of each string and number, so that it
 * contains no user data. Output longer than `lengthMax` is truncated and ends with `…`. Throws a `SourceTextError` if the
 * text cannot be tokenized.
 */
export function withoutLiterals(text: string, lengthMax = Number.POSITIVE_INFINITY): string {
  let written = ''
  // Track the last token separately, because inspecting the end of `written` would copy the whole string each time.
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
