import { expect, test } from 'vitest'
import { createTestLeader, type TestLeader } from '../testing/lead.ts'

/**
 * Runs `programs` followed by `last`, and returns the value that `last` returns. The programs share one batch if
 * `isOneBatch` is set, and run in separate batches otherwise.
 */
async function returned(programs: readonly string[], last: string, isOneBatch: boolean): Promise<unknown> {
  const leader = await createTestLeader()
  try {
    for (const text of programs) await settle(leader, text, isOneBatch)
    const asked = leader.submit(last)
    await leader.decree()
    const [response] = asked
    return response?.type === 'committed' ? response.value : response
  } finally {
    await leader.close()
  }
}

async function settle(leader: TestLeader, text: string, isOneBatch: boolean): Promise<void> {
  leader.submit(text)
  if (!isOneBatch) await leader.decree()
}

const INSPECT_KEY = 'put "x" 0; return [get "k", version "k", revision "k"];'

test.each([true, false])(
  'each transaction sees the version and revision written by the previous one (one batch: %s)',
  async (isOneBatch) => {
    const onVersion = 'if version "k" == 0 { put "k" "second"; }'
    const onRevision = 'if revision "k" == 2 && version "k" == 1 { put "k" "third"; }'
    expect(await returned(['put "k" "first";', onVersion, onRevision], INSPECT_KEY, isOneBatch)).toEqual([
      'third',
      2n,
      3n,
    ])
    // A write that is conditional on an outdated version or revision is skipped.
    const late = ['put "k" "first";', onVersion, onVersion, 'if revision "k" == 1 { put "k" "late"; }']
    expect(await returned(late, INSPECT_KEY, isOneBatch)).toEqual(['second', 1n, 2n])
  },
)

test.each([true, false])('every put immediately bumps the version (one batch: %s)', async (isOneBatch) => {
  const twice = 'put "k" 1; put "k" version "k" + 10;'
  expect(await returned([twice], INSPECT_KEY, isOneBatch)).toEqual([10n, 1n, 1n])
  expect(await returned([twice, twice], INSPECT_KEY, isOneBatch)).toEqual([12n, 3n, 2n])
  const own = 'put "k" 1; put "seen" [version "k", revision "k"]; return get "seen";'
  expect(await returned(['put "k" 0;'], own, isOneBatch)).toEqual([1n, 2n])
})

test.each([true, false])('a deleted key restarts at version 0 (one batch: %s)', async (isOneBatch) => {
  const first = ['put "k" 1;', 'put "k" 2;']
  expect(await returned([...first, 'delete "k"; put "k" 3;'], INSPECT_KEY, isOneBatch)).toEqual([3n, 0n, 3n])
  expect(await returned([...first, 'delete "k";', 'put "k" 3;'], INSPECT_KEY, isOneBatch)).toEqual([3n, 0n, 4n])
  expect(await returned([...first, 'put "k" null;'], INSPECT_KEY, isOneBatch)).toEqual([null, null, 0n])
  expect(await returned([...first, 'delete "k";'], 'put "x" 0; return exists "k";', isOneBatch)).toBe(false)
})

test.each([true, false])(
  'a transaction that writes nothing does not change the revision (one batch: %s)',
  async (isOneBatch) => {
    expect(
      await returned(['put "k" 1;', 'abort 1; put "k" 2;', 'delete "other";', 'get "k";'], INSPECT_KEY, isOneBatch),
    ).toEqual([1n, 0n, 1n])
  },
)
