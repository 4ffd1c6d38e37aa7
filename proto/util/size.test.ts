import { expect, test } from 'vitest'
import { sizeText } from './size.ts'

test.each([
  [0, '0 bytes'],
  [1_023, '1023 bytes'],
  [1_024, '1 KiB'],
  [28.4 * 2 ** 20, '28 MiB'],
  [9.34 * 2 ** 30, '9.3 GiB'],
  [2 ** 62, '4096 PiB'],
])('formats %d bytes as %s', (bytes, text) => {
  expect(sizeText(bytes)).toBe(text)
})
