import { expect, onTestFinished, test, vi } from 'vitest'
import { allFrom, Horizons } from './horizons.ts'
import { REVISIONS_PER_TRANSACTION } from './statements.ts'
import { horizonOf } from './transaction-ids.ts'

const row = (ended: number, next: number, running: readonly number[] = []) => ({
  revision: String(ended + 1),
  next: String(next),
  unassigned: String(next),
  running: running.map(String),
})

test('a transaction is known to have seen only what had finished two samples before it began', () => {
  const horizons = new Horizons()
  // Take three samples: one while transaction 1 is running, one during transaction 2, and one during transaction 3.
  for (const [ended, next] of [
    [1, 2],
    [2, 3],
    [3, 4],
  ] as const) {
    horizons.add(horizonOf(row(ended * REVISIONS_PER_TRANSACTION - 1, next * REVISIONS_PER_TRANSACTION), 0, horizons))
  }
  const seenBy = (transaction: number) => horizons.knownAt(transaction * REVISIONS_PER_TRANSACTION + 1)
  expect(seenBy(1)).toBe(null)
  expect(seenBy(2)).toBe(null)
  const unseen = (transaction: number) => [
    [2 * REVISIONS_PER_TRANSACTION, transaction * REVISIONS_PER_TRANSACTION - 1],
    allFrom(transaction * REVISIONS_PER_TRANSACTION + 2),
  ]
  expect(seenBy(3)).toEqual({ ended: REVISIONS_PER_TRANSACTION - 1, unseen: unseen(3) })
  expect(seenBy(10)).toMatchObject({ ended: 2 * REVISIONS_PER_TRANSACTION - 1 })
  expect(horizons.highest).toBe(4 * REVISIONS_PER_TRANSACTION - 1)
  // Each database transaction reserves a block of revisions. The last revision in the block is a special marker: a
  // client that resumes from it has seen every earlier change.
  expect(horizons.knownAt(2 * REVISIONS_PER_TRANSACTION - 1)).toEqual({
    ended: 2 * REVISIONS_PER_TRANSACTION - 1,
    unseen: [allFrom(2 * REVISIONS_PER_TRANSACTION)],
  })
})

test("another application's long transaction does not hold back the horizon", () => {
  const horizons = new Horizons()
  const foreign = 10 * REVISIONS_PER_TRANSACTION
  const own = 20 * REVISIONS_PER_TRANSACTION
  const next = 30 * REVISIONS_PER_TRANSACTION
  const before = horizonOf(row(foreign - 1, next, [foreign, own]), horizons.floor, horizons)
  const ownRange = [own, own + REVISIONS_PER_TRANSACTION - 1]
  expect(before.unseen).toEqual([[foreign, foreign + REVISIONS_PER_TRANSACTION - 1], ownRange, allFrom(next)])
  // `add` returns true because some transactions are still running.
  expect(horizons.add(before)).toBe(true)
  horizons.raiseFloor(own)
  const after = horizonOf(row(foreign - 1, next, [foreign, own]), horizons.floor, horizons)
  expect(after).toEqual({ ended: own - 1, next, unassigned: next, unseen: [ownRange, allFrom(next)] })
  expect(horizons.add(horizonOf(row(next - 1, next), horizons.floor, horizons))).toBe(false)
})

test('a burst of samples does not displace the old ones', () => {
  const horizons = new Horizons()
  const clock = vi.spyOn(performance, 'now')
  onTestFinished(() => clock.mockRestore())
  for (let n = 1; n <= 5_000; n += 1) {
    // The first 1,200 samples are half a second apart, and the others one millisecond.
    clock.mockReturnValue(500 * Math.min(n, 1_200) + n)
    horizons.add(horizonOf(row(n * REVISIONS_PER_TRANSACTION - 1, n * REVISIONS_PER_TRANSACTION), 0, horizons))
  }
  expect(horizons.knownAt(50 * REVISIONS_PER_TRANSACTION + 1)).not.toBeNull()
})
