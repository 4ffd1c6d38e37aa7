import { expect, test, vi } from 'vitest'
import { readJson } from '../../../lang/json/read.ts'
import { completionOf } from '../../../lang/tools/completion.ts'
import { explain } from '../../../lang/tools/explain.ts'
import { format } from '../../../lang/tools/format.ts'
import { highlight } from '../../../lang/tools/highlight.ts'
import { Buffer as Standin } from './buffer.ts'

test.each(['', 'abc', 'é€😀', '\u07ff\u0800\uffff'])('%j has as many bytes as in Node', (text) => {
  expect(Standin.byteLength(text)).toBe(Buffer.byteLength(text))
})

test('a part of the bytes can be read as text', () => {
  const bytes = Standin.allocUnsafeSlow(4)
  bytes.set([0x01, 0x61, 0x62, 0x63])
  expect(bytes.toString('latin1', 0, 3)).toBe('\u0001ab')
})

test('the units of a text and the bytes of Base64 are those of Node', () => {
  expect([...Standin.from('é€😀', 'utf16le')]).toEqual([...Buffer.from('é€😀', 'utf16le')])
  expect([...Standin.from('AQL/', 'base64')]).toEqual([1, 2, 255])
  expect(Standin.from('gP8=', 'base64').toString('base64')).toBe('gP8=')
  expect(Standin.from('a!', 'base64').toString('base64')).toBe('')
})

// The code in lang/ is type-checked only against Node's `Buffer`, so the compiler cannot detect features that are
// missing from the browser substitute. This test checks for them at run time.
test('what the console uses of the language gives the same results as with Node', () => {
  const program = 'for key, value in scan "é€" { put (key + "😀") {a: [value, 1.5, $b]}; }'
  const json = `["${'é€😀'.repeat(50)}", {"$bytes": "gP8="}, {"a": 1}]`
  const results = () => [
    readJson(json, { number: String, map: (map) => [...map].join(), fault: Error, allowsHalfPairs: false }),
    explain(program),
    explain('module m; export program p(a: int) { put key("é", a) sha256($"€{a}"); }'),
    format(program),
    highlight(program),
    completionOf('get "é', ['é€']),
  ]
  let inBrowsers: unknown
  vi.stubGlobal('Buffer', Standin)
  try {
    inBrowsers = results()
  } finally {
    vi.unstubAllGlobals()
  }
  expect(inBrowsers).toEqual(results())
})
