import { expect, it } from 'vitest'
import { DOWN, silent } from './doctor/testing/case.ts'
import { A, B, C, healthy, idOf } from './doctor/testing/statuses.ts'
import { assessHealth } from './health.ts'

const UNREACHABLE = { why: 'unknown host' }

it.each([
  ['the leader', { [B]: UNREACHABLE, [C]: UNREACHABLE }, A, `${B} and ${C}`],
  ['a follower', { [A]: UNREACHABLE, [B]: UNREACHABLE }, A, `${A} and ${B}`],
])('a client that can reach only %s still learns the state of the cluster', (_, changes, leader, hidden) => {
  expect(assessHealth(healthy(changes))).toMatchObject({
    isHealthy: true,
    leader,
    up: 3,
    summary: `3 of 3 nodes are up, ${leader} leads (${hidden} cannot be reached from here)`,
  })
})

it('reports a possible partition unless the missing nodes are known to be down', () => {
  const peers = silent(B, C)
  expect(assessHealth(healthy({ [A]: { peers }, [B]: DOWN, [C]: DOWN })).summary).toBe(
    '1 of 3 nodes is up: no majority, so no programs can run',
  )
  expect(assessHealth(healthy({ [A]: { peers }, [B]: UNREACHABLE, [C]: DOWN }))).toMatchObject({
    standstill: 'no-majority',
    summary: expect.stringMatching(/^only 1 of 3 nodes can be reached, and the others are down or cut off: /),
  })
})

it('reports no leader if the followers have lost contact with it', () => {
  const servers = healthy({ [A]: UNREACHABLE, [B]: { peers: silent(A) }, [C]: { peers: silent(A), leader: idOf(A) } })
  expect(assessHealth(servers)).toMatchObject({ leader: null, standstill: 'no-leader', up: 2 })
})

it('reports the peers that a new node is waiting for, and the former cluster of a node that lost its data', () => {
  const alone = { cluster: '', members: [], peers: [] }
  expect(assessHealth(healthy({ [A]: alone, [B]: DOWN, [C]: DOWN })).summary).toMatch(
    /they are waiting for 10.0.0.2\S+ and 10.0.0.3/,
  )
  const members = [A, B, C].map((address) => ({ id: idOf(address), address }))
  expect(assessHealth(healthy({ [A]: { ...alone, members }, [B]: UNREACHABLE, [C]: UNREACHABLE }))).toMatchObject({
    standstill: 'no-answer',
    summary: expect.stringContaining(`${A} is outside the cluster of ${A}, ${B}, and ${C}`),
  })
})
