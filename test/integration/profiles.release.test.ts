import { expect, it } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { unpackPreviousServer } from '../released/released.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'

it('a leader of 0.9.0 rejects a profile, and commits nothing', async () => {
  const servers = await freeAddresses(1)
  await using cluster = new ProcessCluster(servers, () => ({ prefix: [], options: [] }))
  cluster.start(servers[0]!, { server: unpackPreviousServer(cluster.directory) })
  await using db = await connect({ servers })
  const options = { dryRun: true, profile: true } as const
  for (const attempt of [() => db.run('\nput "a" 1;', {}, options), () => db.call('m.f', {}, options)])
    await expect(attempt()).rejects.toMatchObject({ code: 'version_mismatch', outcome: 'none' })
  expect(await db.has('a')).toBe(false)
})
