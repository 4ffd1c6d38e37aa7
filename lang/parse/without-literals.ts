import { scan } from './scan.ts'

/**
 * Returns a program on one line, with `?` in place of each string and number, and without comments, so that no data of
 * users is left in it. Beyond `lengthMax` it is cut, and ends with `…`. Throws a TextFault for a text that is not made of tokens.
 */
export function withoutLiterals(text: string, lengthMax = Number.POSITIVE_INFINITY): string {
  let written = ''
  // Each look at the end of `written` would copy all of it.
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
