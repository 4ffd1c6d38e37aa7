import { expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { unpackServer } from '../released/released.ts'
import { ProcessCluster, STABLE_LEADER_OPTIONS } from '../support/cluster.ts'
import { makeLeader } from '../support/hand-off.ts'
import { connect } from '../support/patience.ts'
import { leaderOf } from '../support/status.ts'
import { follow } from './follow.ts'

it('live queries need one upgraded node, even if the leader runs 0.5.0', async () => {
  const servers = await freeAddresses(3)
  const [old = '', upgraded = ''] = servers
  await using cluster = new ProcessCluster(servers, () => ({ prefix: [], options: STABLE_LEADER_OPTIONS }))
  const server = unpackServer('0.5.0', cluster.directory)
  for (const node of servers) cluster.start(node, { server })
  await leaderOf(servers)
  await using db = await connect({ servers })
  const watch = db.watch('k')[Symbol.asyncIterator]()
  expect(await follow(db.live('return 1;')).ended).toMatchObject({ code: 'version_mismatch' })
  await db.put('k', 0)
  expect((await watch.next()).value.changes).toHaveLength(1)

  await cluster.kill(upgraded, 'SIGTERM')
  cluster.start(upgraded)
  const query = follow(db.live('return get "k";'))
  let value = 0
  for (const to of [old, upgraded, old]) {
    await makeLeader(administer(servers), to)
    await query.reaches(value)
    expect(await follow(db.live('put "k" 99;')).ended).toMatchObject({ code: 'invalid_argument' })
    await db.put('k', ++value)
    await query.reaches(value)
  }
}, 120_000)
