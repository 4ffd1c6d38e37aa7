import { expect, test } from 'vitest'
import { ChangedKeys } from './changed-keys.ts'

const keyOf = (n: number): string => `entry/${String(n).padStart(6, '0')}`

/** Lists one key for each slot from 1 to `count`. Each key takes 20 bytes. */
function listed(count: number, rows: number): ChangedKeys {
  const changed = new ChangedKeys()
  changed.begin(0, 8_000)
  for (let slot = 1; slot <= count; slot += 1) changed.add(Buffer.from(keyOf(slot)), slot, rows)
  return changed
}

test('full lists keep at least three quarters of their limit', () => {
  expect(listed(400, 1_000).since).toBe(0)
  const changed = listed(401, 1_000)
  expect(changed.since).toBe(100)
  expect([...changed.after(100, '', [])]).toEqual(Array.from({ length: 301 }, (_, n) => keyOf(101 + n)))
})

test('the lists of a large table reach back further, so that they outlast a search of all rows', () => {
  expect(listed(4_000, 8_000_000).since).toBe(3_600)
  expect(listed(4_000, 80_000_000).since).toBe(0)
})

test('slots that are more than 32 bits apart are found', () => {
  const changed = listed(0, 0)
  const slots = { a: 2 ** 40, b: 7, c: 2 ** 40 + 2 ** 31 - 1, d: 2 ** 40 + 2 ** 31, '😀': 2 ** 50, '\ue000': 2 ** 50 }
  for (const [key, slot] of Object.entries(slots)) changed.add(Buffer.from(key), slot, 0)
  expect([...changed.after(6, '', [])]).toEqual(['a', 'b', 'c', 'd', '\ue000', '😀'])
  expect([...changed.after(slots.a, '', [])]).toEqual(['c', 'd', '\ue000', '😀'])
  expect([...changed.after(slots.c, 'e', [])]).toEqual(['\ue000', '😀'])
})
