import { expect, it } from 'vitest'
import type { Database } from '../../client/index.ts'
import { damageEntry } from '../../node/store/testing/damage.ts'
import { type ProcessCluster, withCluster } from '../support/cluster.ts'
import { CLIENT, run } from '../support/commands.ts'
import { commonState, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

/**
 * How long to wait for the nodes to notice that their data differs, or that it matches again. The background comparison
 * is slow: it checks one chunk per second, and waits up to 20 seconds between rechecks.
 */
const COMPARISON_TIMEOUT_MS = 90_000
const TEST_MS_MAX = 240_000

/** Writes entries, stops the last node, and damages key `k7` on its disk. Returns that node's address. */
async function damageOne(cluster: ProcessCluster, db: Database, how: 'garble' | 'remove'): Promise<string> {
  await db.run('for key in $keys { put key "value"; }', { keys: Array.from({ length: 50 }, (_, n) => `k${n}`) })
  // `commonState` requests each node's state hash. That forces a checkpoint, which writes `k7` to the tables.
  await waitFor('equal states', () => commonState(cluster.addresses))
  const [address = ''] = cluster.addresses.slice(-1)
  await cluster.kill(address)
  await damageEntry(cluster.dataDirectory(address), 'k7', how)
  cluster.start(address)
  return address
}

const status = (cluster: ProcessCluster, ...options: readonly string[]) =>
  run(CLIENT, ['--server-ip', cluster.addresses.join(), 'status', ...options])

it.concurrent(
  'a node stops if the comparison finds a malformed entry',
  () =>
    withCluster([], async (cluster, db) => {
      const address = await damageOne(cluster, db, 'garble')
      await expect(cluster.died).rejects.toThrow(
        new RegExp(`^${address} exited.*record of "k7" is damaged.*--join`, 's'),
      )
    }),
  TEST_MS_MAX,
)

it.concurrent(
  'status reports a key that one node has lost, until the key is rewritten',
  () =>
    withCluster([], async (cluster, db) => {
      const address = await damageOne(cluster, db, 'remove')
      const faults = async (): Promise<number> => {
        const all = await Promise.all(cluster.addresses.map((each) => statusOf(each, false)))
        return all.flatMap((one) => one.faults).length
      }
      await waitFor('the difference', async () => (await faults()) > 0, COMPARISON_TIMEOUT_MS)
      const { status: code, stdout: found } = await status(cluster)
      expect(code).toBe(1)
      expect(found).toMatch(
        new RegExp(`(^|\\n)(${address} and \\S+|\\S+ and ${address}) hold different data: the key "k7"\\n`),
      )
      const { healthy, nodes } = JSON.parse((await status(cluster, '--json')).stdout)
      expect(healthy).toBe(false)
      expect(nodes.flatMap((node: { faults: unknown[] }) => node.faults)).toContainEqual({
        key: 'k7',
        other: expect.any(String),
      })
      await db.run('put "k7" "new";')
      await waitFor('equal states', () => commonState(cluster.addresses))
      await waitFor('the difference to disappear', async () => (await faults()) === 0, COMPARISON_TIMEOUT_MS)
      expect((await status(cluster)).status).toBe(0)
    }),
  TEST_MS_MAX,
)
