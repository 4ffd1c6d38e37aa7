import { expect, test } from 'vitest'
import { added, D, DOWN, silent } from './doctor/testing/case.ts'
import { A, B, C, healthy } from './doctor/testing/statuses.ts'
import { describeStopRisk } from './ready-to-stop.ts'

const stopRiskOf = (address: string, ...servers: Parameters<typeof healthy>) => {
  const all = healthy(...servers)
  return describeStopRisk({ servers: all, before: all }, address)
}

test('a healthy cluster tolerates stopping any member, including one that is already down', () => {
  for (const address of [A, B, C]) expect(stopRiskOf(address)).toBeNull()
  expect(stopRiskOf(C, { [C]: DOWN })).toBeNull()
  expect(stopRiskOf(A, { [B]: DOWN }, [A, B, C, D, '10.0.0.5:50051'])).toBeNull()
})

test.each([
  ['another node is down', { [B]: DOWN }, `without ${A}, the cluster would have no majority: ${B} cannot be reached`],
  ['another node is behind', { [B]: { complete: 10 } }, `would have no majority: ${B} must catch up first`],
  ['the others are cut off', { [B]: { peers: silent(C) }, [C]: { peers: silent(B) } }, 'cannot all reach each other'],
  [
    'there is no majority',
    { [B]: DOWN, [C]: { ...DOWN, isStopped: true }, [A]: { role: 'follower', peers: silent(B, C) } },
    'the cluster is currently unavailable: 1 of 3',
  ],
  ['a node is being added', { [A]: added(1_000), [D]: {} }, `${D} is being added; wait`],
])('stopping a member is unsafe if %s', (_, changes, why) => {
  expect(stopRiskOf(A, changes, [A, B, C])).toContain(why)
})

test('reports that stopping the only member is unsafe, and rejects a non-member', () => {
  expect(stopRiskOf(A, {}, [A])).toBe(`${A} is the only member`)
  expect(() => stopRiskOf(D)).toThrow(`${D} is not a member; the members are ${A}, ${B}, and ${C}`)
})
