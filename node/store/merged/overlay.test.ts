import { expect, test } from 'vitest'
import { Overlay } from './overlay.ts'

test('a range counts as changed while a hidden tombstone covers a row on disk', () => {
  const overlay = new Overlay<{ slot: number; isDead: boolean }>(({ isDead }) => isDead)
  overlay.set('a', { slot: 1, isDead: true }, true)
  expect(['a', 'b'].map((prefix) => overlay.mayHaveRowIn([prefix, '']))).toEqual([true, false])
  overlay.freeze()
  overlay.set('a', { slot: 2, isDead: false }, false)
  overlay.set('a', { slot: 3, isDead: true }, true)
  overlay.forget('a', 3)
  expect(overlay.mayHaveRowIn(['a', ''])).toBe(true)
  overlay.thaw()
  expect(overlay.mayHaveRowIn(['a', ''])).toBe(false)
})
