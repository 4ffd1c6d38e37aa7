import { afterAll, beforeAll, describe, it } from 'vitest'
import { checkOnSession } from './check-on-session.ts'
import { type FreshNode, startFreshNode } from './fresh-node.ts'
import { readCases } from './read-cases.ts'

/**
 * Tests the full round trip: client session, gRPC, decrees and store. The tests use the session directly, because the
 * results of a `Database` do not distinguish ints from floats.
 */
describe.each([...readCases()])('on a node, %s:', (_, cases) => {
  let node: FreshNode
  beforeAll(async () => {
    node = await startFreshNode()
  })
  afterAll(() => node.stop())

  it.each(cases)('$title', (one) => checkOnSession(node.session, one))
})
