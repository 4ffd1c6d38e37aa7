import { expect, test, vi } from 'vitest'
import { readJson } from '../../../lang/json/read.ts'
import { completionOf } from '../../../lang/tools/completion.ts'
import { explain } from '../../../lang/tools/explain.ts'
import { format } from '../../../lang/tools/format.ts'
import { highlight } from '../../../lang/tools/highlight.ts'
import { Buffer as BrowserBuffer } from './buffer.ts'

test.each(['', 'abc', 'é€😀', '\u07ff\u0800\uffff'])("the byte length of %j matches Node's", (text) => {
  expect(BrowserBuffer.byteLength(text)).toBe(Buffer.byteLength(text))
})

test('a range of bytes can be decoded as text', () => {
  const bytes = BrowserBuffer.allocUnsafeSlow(4)
  bytes.set([0x01, 0x61, 0x62, 0x63])
  expect(bytes.toString('latin1', 0, 3)).toBe('\u0001ab')
})

test("UTF-16 encoding and Base64 decoding match Node's", () => {
  expect([...BrowserBuffer.from('é€😀', 'utf16le')]).toEqual([...Buffer.from('é€😀', 'utf16le')])
  expect([...BrowserBuffer.from('AQL/', 'base64')]).toEqual([1, 2, 255])
  expect(BrowserBuffer.from('gP8=', 'base64').toString('base64')).toBe('gP8=')
  expect(BrowserBuffer.from('a!', 'base64').toString('base64')).toBe('')
})

// The code in lang/ is type-checked only against Node's `Buffer`, so the compiler cannot detect features that are
// missing from the browser substitute. This test checks for them at run time.
test('the language functions that the console uses return the same results as in Node', () => {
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
  vi.stubGlobal('Buffer', BrowserBuffer)
  try {
    inBrowsers = results()
  } finally {
    vi.unstubAllGlobals()
  }
  expect(inBrowsers).toEqual(results())
})
