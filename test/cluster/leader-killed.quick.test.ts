import { expect, it } from 'vitest'
import { withCluster } from '../support/cluster.ts'
import { Load } from '../support/load.ts'
import { commonState, leaderOf, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

it('a three-process cluster neither loses nor duplicates a write when the leader is killed', () =>
  withCluster([], async (cluster, db) => {
    const load = new Load(db)
    await load.progress(100)
    const leader = await leaderOf(cluster.addresses)
    await cluster.kill(leader)
    await load.progress(100)
    cluster.start(leader)
    await waitFor('the killed node to be back', async () => (await statusOf(leader)).role !== 'forming')
    await load.verify()
    await waitFor('equal states', () => commonState(cluster.addresses))
    expect(cluster.strays).toEqual([])
  }))
