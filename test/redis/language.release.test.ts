import { afterAll, beforeAll, describe, it } from 'vitest'
import { connectSession } from '../../client/connect.ts'
import { encodeProgram } from '../../client/program/program.ts'
import type { Session } from '../../client/session/session.ts'
import { checkOnSession } from '../conformance/check-on-session.ts'
import { readCases } from '../conformance/read-cases.ts'
import { type RedisCluster, startRedisCluster } from '../support/redis-cluster.ts'

describe('on three nodes with Redis,', () => {
  let cluster: RedisCluster
  let session: Session
  beforeAll(async () => {
    // Keep the leader fixed. A new leader may commit an extra transaction, which would throw off test cases that check
    // revision numbers.
    cluster = await startRedisCluster(['--rotate', 'off', '--suspect', '5s'])
    session = await connectSession(cluster.nodes.addresses[0] ?? '')
    // Open the session now, because doing so consumes a revision.
    await session.execute(encodeProgram('if false { put "k" 1; }'), true)
  })
  afterAll(async () => {
    session.close()
    await cluster.stop()
  })

  describe.each([...readCases()])('%s:', (_, cases) => {
    it.each(cases)('$title', (one) => checkOnSession(session, one))
  })
})
