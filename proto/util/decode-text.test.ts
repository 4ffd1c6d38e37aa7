import { describe, expect, test } from 'vitest'
import { decodeText } from './decode-text.ts'

const TEXT = 'put "city" "Zürich 😀";\n'

function bytes(...chunks: readonly (string | readonly number[])[]): Uint8Array {
  return Buffer.concat(chunks.map((chunk) => (typeof chunk === 'string' ? Buffer.from(chunk) : Buffer.from(chunk))))
}

describe('decodeText', () => {
  test.each([
    ['UTF-8', bytes(TEXT)],
    ['UTF-8 with a byte-order mark', bytes([0xef, 0xbb, 0xbf], TEXT)],
    ['little-endian UTF-16', bytes([0xff, 0xfe], [...Buffer.from(TEXT, 'utf16le')])],
    ['big-endian UTF-16', bytes([0xfe, 0xff], [...Buffer.from(TEXT, 'utf16le').swap16()])],
  ])('round-trips %s', (_, file) => {
    const { text, encode } = decodeText(file)
    expect(text).toBe(TEXT)
    expect(Buffer.from(encode?.(TEXT) ?? []).equals(file)).toBe(true)
  })

  test('decodes a named code page, but provides no encoder for it', () => {
    expect(decodeText(bytes('Z', [0xfc], 'rich ', [0x80, 0x92, 0x81]), 'windows-1252')).toEqual({
      text: 'Zürich €’\x81',
      encode: null,
    })
    expect(decodeText(bytes([0x8f, 0xe0, 0xa8]), 'ibm866').text).toBe('При')
    expect(decodeText(bytes([0x93, 0xfa, 0x96, 0x7b]), 'shift_jis').text).toBe('日本')
  })

  test('prefers the byte-order mark to the requested encoding', () => {
    expect(decodeText(bytes([0xef, 0xbb, 0xbf], 'ü'), 'windows-1252').text).toBe('ü')
  })

  test.each([
    ['windows-1252', bytes('a\n😀 Z', [0xfc], 'rich'), 'is not UTF-8 (line 2, column 4)'],
    ['lone carriage returns', bytes('a\rb\r\nZ', [0xe4], 'h'), 'is not UTF-8 (line 3, column 2)'],
    ['a truncated character', bytes('a', [0xc3]), 'is not UTF-8 (it ends in the middle of a character)'],
    ['a lone surrogate', bytes([0xff, 0xfe, 0x61, 0, 0, 0xd8, 0x61, 0]), 'is not UTF-16LE (line 1, column 2)'],
    ['UTF-16 without a mark', Buffer.from('get "a";', 'utf16le'), 'is UTF-16 without a byte-order mark'],
    ['UTF-32', bytes([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]), 'is UTF-32'],
  ])('rejects invalid input and describes the problem: %s', (_, file, message) => {
    expect(() => decodeText(file)).toThrow(new Error(message))
  })
})
