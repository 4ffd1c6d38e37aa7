import { expect, test } from 'vitest'
import { withCluster } from '../support/cluster.ts'
import { leaderOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

/** Long enough for two rotations. */
const BUSY_MS = 12_000

test.each([
  ['keeps its term by default', [], false],
  ['hands off after an explicit interval', ['--rotate', '5s'], true],
])('a busy leader %s, and an idle one hands off', (_, options, rotates) =>
  withCluster([...options, '--suspect', '1s'], async (cluster, db) => {
    const work = () => Promise.all(Array.from({ length: 100 }, (_, n) => db.get(`k${n}`)))
    const leaders: string[] = []
    const nextTerm = async () => {
      const former = await leaderOf(cluster.addresses)
      await waitFor('a handoff', async () => (await leaderOf(cluster.addresses)) !== former)
    }
    await nextTerm()
    for (const endMs = performance.now() + BUSY_MS; performance.now() < endMs; await work())
      leaders.push(await leaderOf(cluster.addresses))
    expect(new Set(leaders).size > 1).toBe(rotates)
    await nextTerm()
  }),
)
