import { credentials } from '@grpc/grpc-js'
import { expect, it, vi } from 'vitest'
import { A, B, healthy } from '../../admin/doctor/testing/statuses.ts'
import { fetchStatusAwaitingLeader } from '../../admin/leader-client.ts'
import { waitUntilCaughtUp } from './compact.ts'

vi.mock('../../admin/leader-client.ts', { spy: true })

const wait = () =>
  waitUntilCaughtUp({ servers: [A], credentials: credentials.createInsecure() }, B, {}, { show: vi.fn() })

it('`compact` waits until a node has the decrees that the leader had at the previous check', async () => {
  const fetch = vi.mocked(fetchStatusAwaitingLeader).mockReset()
  for (const complete of [10, 990, 2_000])
    fetch.mockResolvedValueOnce(healthy({ [A]: { applied: complete + 1_000 }, [B]: { complete } }))
  await wait()
  expect(fetch).toHaveBeenCalledTimes(3)
})

it('`compact` does not wait for a node that is down', async () => {
  vi.mocked(fetchStatusAwaitingLeader).mockResolvedValue(healthy({ [B]: { why: 'refused', isStopped: true } }))
  await expect(wait()).rejects.toThrow(`${B} cannot be reached: refused`)
})
