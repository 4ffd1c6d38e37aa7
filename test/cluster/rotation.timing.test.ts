import { describe, it } from 'vitest'
import { withCluster } from '../support/cluster.ts'
import { Load } from '../support/load.ts'
import { rounds } from '../support/rounds.ts'
import { leaderOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const HANDOFFS = rounds(15, 3)

describe('leader rotation', () => {
  it('fails no calls when the leader changes every second', { timeout: 120_000 }, () =>
    withCluster(['--rotate', '1s'], async (cluster, db) => {
      const load = new Load(db)
      const led = [await leaderOf(cluster.addresses)]
      const hasRotated = async () => {
        const leader = await leaderOf(cluster.addresses)
        if (leader !== led.at(-1)) led.push(leader)
        return led.length > HANDOFFS && new Set(led).size === 3
      }
      await waitFor(`${HANDOFFS} handoffs among all nodes`, hasRotated, 100_000)
      await load.progress(20)
      await load.verify()
    }),
  )
})
