import { expect, onTestFinished, test, vi } from 'vitest'
import { ListingThrottle } from './listing-throttle.ts'

test.each([
  ['rests while other clients write', { revision: 20n, changes: [1n, 2n, 15n] }, [200]],
  ['does not rest on an idle cluster', { revision: 10n, changes: [1n, 2n, 3n] }, []],
  ['does not rest if it mostly receives new changes', { revision: 20n, changes: [1n, 12n, 15n] }, []],
])('a listing %s', async (_, { revision, changes }, expectedMs) => {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0)
  onTestFinished(() => now.mockRestore())
  const revisions = [10n, revision]
  const restsMs: number[] = []
  const sample = async () => {
    now.mockReturnValue(performance.now() + 50)
    return revisions.shift() ?? 0n
  }
  const throttle = new ListingThrottle(sample, async (ms) => restsMs.push(ms))
  await throttle.rest()
  for (const each of changes) throttle.count(each)
  await throttle.rest()
  expect(restsMs).toEqual(expectedMs)
})
