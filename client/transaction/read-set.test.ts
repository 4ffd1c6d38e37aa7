import { expect, test } from 'vitest'
import type { Request, StoredValue } from '../program/requests.ts'
import { NULL_VALUE } from '../wire/parts.ts'
import { ReadSet } from './read-set.ts'

/** Creates a read set backed by a fake server. Every validation request succeeds and returns revision 10. */
function readSet(isExact: boolean) {
  let checks = 0
  const request: Request = async () => {
    checks += 1
    return {
      $case: 'committed',
      value: { revision: 10, reads: [], value: NULL_VALUE, complete: true, inexact: !isExact },
    }
  }
  const reads = new ReadSet(request)
  const add = (key: string, revision: bigint) =>
    reads.addKey(key, async (): Promise<StoredValue> => ({ value: undefined, revision, at: 10n, isExact }))
  return { add, checks: () => checks }
}

test.each([
  ['an absent key in an exact state', true, 0n, 0],
  ['an absent key in an inexact state', false, 0n, 1],
  ['an old key in an inexact state', false, 10n, 0],
  ['a new key in an inexact state', false, 11n, 1],
])('a second read at the same revision is checked only if necessary: %s', async (_, isExact, revision, expected) => {
  const { add, checks } = readSet(isExact)
  await add('first', 1n)
  await add('second', revision)
  expect(checks()).toBe(expected)
})

test('concurrent reads of inexact states share one check, even if their keys are old', async () => {
  const { add, checks } = readSet(false)
  await Promise.all(Array.from({ length: 100 }, (_, n) => add(`k${n}`, 1n)))
  expect(checks()).toBe(1)
})
