import { expect, it, vi } from 'vitest'
import { credentialsOf } from '../access.ts'
import { silent } from './doctor/testing/case.ts'
import { A, B, C, healthy } from './doctor/testing/statuses.ts'
import { fetchClusterStatus } from './fetch-status.ts'
import { handOff } from './hand-off.ts'

vi.mock('./fetch-status.ts', { spy: true })

it('waits for the end of an election', async () => {
  const leaderless = healthy({ [A]: { why: 'unknown host' }, [B]: { peers: silent(A) }, [C]: { peers: silent(A) } })
  vi.mocked(fetchClusterStatus).mockResolvedValueOnce(leaderless).mockResolvedValue(healthy({}))
  expect(await handOff({ servers: [B], credentials: credentialsOf({}) }, A, 60_000)).toEqual({ from: A, leader: A })
})
