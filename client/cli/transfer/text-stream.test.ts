import { expect, test } from 'vitest'
import { decodeStream } from './text-stream.ts'

async function decode(bytes: Uint8Array, size: number, encoding?: string): Promise<string> {
  const chunks = (async function* () {
    for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size)
  })()
  let text = ''
  for await (const part of decodeStream(chunks, 'x.csv', encoding)) text += part
  return text
}

const TEXT = 'key,name\r\nü1,Zoë 😀\rü2,漢字漢字漢字\n\r\n'
const LINES = 'key,name\nü1,Zoë 😀\nü2,漢字漢字漢字\n\n'

test.each([
  ['UTF-8', Buffer.from(TEXT), undefined],
  ['UTF-8 with a BOM', Buffer.from(`\ufeff${TEXT}`), 'windows-1252'],
  ['UTF-16LE with a BOM', Buffer.from(`\ufeff${TEXT}`, 'utf16le'), undefined],
  ['UTF-16BE with a BOM', Buffer.from(`\ufeff${TEXT}`, 'utf16le').swap16(), undefined],
  ['UTF-16LE without a BOM', Buffer.from(TEXT, 'utf16le'), 'utf-16le'],
])('decodes %s and normalizes line endings, regardless of chunk size', async (_, bytes, encoding) => {
  for (const size of [1, 2, 3, 5, 7, 1_000]) expect([size, await decode(bytes, size, encoding)]).toEqual([size, LINES])
})

test('decodes a legacy encoding if it is specified', async () => {
  const shiftJis = Buffer.from([0x6b, 0x2c, 0x8a, 0xbf, 0x8e, 0x9a, 0x0d, 0x0a])
  for (const size of [1, 3, 8]) expect(await decode(shiftJis, size, 'shift_jis')).toBe('k,漢字\n')
  expect(await decode(Buffer.from([0x80, 0x2c, 0xfc]), 1, 'windows-1252')).toBe('€,ü')
  expect(await decode(Buffer.from(''), 1)).toBe('')
})

test('reports the line and column of an invalid byte', async () => {
  const bytes = Buffer.concat([Buffer.from('a,ü\r\n'.repeat(400)), Buffer.from('b,Z\xfcrich\r\n', 'latin1')])
  for (const size of [100, 100_000]) {
    await expect(decode(bytes, size)).rejects.toThrow(
      'x.csv is not UTF-8 (line 401, column 4); save it as UTF-8, or specify its encoding, as in --encoding windows-1252.',
    )
  }
})
