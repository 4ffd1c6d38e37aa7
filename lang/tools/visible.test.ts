import fc from 'fast-check'
import { expect, test } from 'vitest'
import { compile } from '../program.ts'
import { escapeInvisible, quoted } from './visible.ts'

test.each([
  ['a\u009b31mb', '"a\\u009b31mb"'],
  ['a\x1b[2J\x7f', '"a\\u001b[2J\\u007f"'],
  ['abc\u202ecba\u2066\u061c', '"abc\\u202ecba\\u2066\\u061c"'],
  ['a\u200bb\ufeff\u{e0041}', '"a\\u200bb\\ufeff\\udb40\\udc41"'],
  ['Zürich 你好 👩\u200d🚀 ❤\ufe0f می\u200cخواهم', '"Zürich 你好 👩\u200d🚀 ❤\ufe0f می\u200cخواهم"'],
])('%j is quoted as %s', (text, written) => {
  expect(quoted(text)).toBe(written)
})

test('line feeds and tabs are not escaped', () => {
  expect(escapeInvisible('one\n\ttwo\r\x1b[A')).toBe('one\n\ttwo\\u000d\\u001b[A')
})

test('any quoted text round-trips through both JSON and a program', () => {
  fc.assert(
    fc.property(fc.string({ unit: 'binary' }), (text) => {
      expect(JSON.parse(quoted(text))).toBe(text)
      const view = { revision: 0, get: () => undefined, scan: () => [] }
      expect(compile(`return ${quoted(text)};`).run(view, new Map()).value).toBe(text)
    }),
  )
})
