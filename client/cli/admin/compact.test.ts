import { expect, it, vi } from 'vitest'
import { A, B, healthy, idOf } from '../../admin/doctor/testing/statuses.ts'
import { waitUntilCaughtUp } from './compact.ts'

const MEMBER = { id: idOf(B), address: B }

it('`compact` waits until a node has the decrees that the leader had at the previous check', async () => {
  const fetch = vi.fn()
  for (const complete of [10, 990, 2_000])
    fetch.mockResolvedValueOnce(healthy({ [A]: { applied: complete + 1_000 }, [B]: { complete } }))
  await waitUntilCaughtUp(fetch, MEMBER, { show: vi.fn() })
  expect(fetch).toHaveBeenCalledTimes(3)
})

it('`compact` does not wait for a node that is down', async () => {
  const fetch = async () => healthy({ [B]: { why: 'refused', isStopped: true } })
  await expect(waitUntilCaughtUp(fetch, MEMBER, { show: vi.fn() })).rejects.toThrow(`${B} cannot be reached: refused`)
})
