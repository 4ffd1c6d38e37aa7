import { expect, test } from 'vitest'
import { LEVEL, PREVIOUS_RELEASE } from '../../proto/wire/features.ts'
import type { Config } from '../core/index.ts'
import { PeerStatusExchange } from './peer-status.ts'

const CONFIG: Config = {
  cluster: 'c0ffee',
  version: 1,
  members: ['a', 'b', 'c'].map((id) => ({ id, address: `${id}:1` })),
}

/** Returns node `a`'s `PeerStatusExchange` and a function that simulates a peer reporting its feature level. */
function createExchange() {
  const ignore = {
    recordPeerSecret: () => undefined,
    recordPeerShortage: () => undefined,
    onPong: () => undefined,
  }
  const sources = { access: ignore, capacity: ignore, comparison: ignore, time: ignore, watching: ignore }
  const exchange = new PeerStatusExchange('a', undefined, 1_000, sources as never)
  const reportLevel = (from: string, level: number) => exchange.levels.set(from, level)
  return { exchange, reportLevel }
}

test('a feature can be used once every member is known to support it', () => {
  const { exchange, reportLevel } = createExchange()
  expect(exchange.findMemberBelow(LEVEL, CONFIG, 1_500)).toEqual({ address: 'b:1', isOutdated: false, isAway: false })
  reportLevel('b', LEVEL + 1)
  expect(exchange.findMemberBelow(PREVIOUS_RELEASE.level, CONFIG, 1_500)).toBeNull()
  reportLevel('c', PREVIOUS_RELEASE.level)
  expect(exchange.findMemberBelow(LEVEL, CONFIG, 60_000)).toEqual({ address: 'c:1', isOutdated: true })
  reportLevel('c', LEVEL)
  expect(exchange.findMemberBelow(LEVEL, CONFIG, 1_500)).toBeNull()
  expect(exchange.findMemberBelow(LEVEL + 1, CONFIG, 1_500)).toEqual({ address: 'a:1', isOutdated: true })
  const joining = { ...CONFIG, change: { add: { id: 'd', address: 'd:1' }, remove: null, timeMs: 0 } }
  expect(exchange.findMemberBelow(LEVEL, joining, 1_500)).toEqual({ address: 'd:1', isOutdated: false, isAway: false })
})

test('a member that has not responded within two seconds of startup is reported as away', () => {
  const { exchange, reportLevel } = createExchange()
  reportLevel('b', LEVEL)
  expect(exchange.findMemberBelow(LEVEL, CONFIG, 3_000)).toEqual({ address: 'c:1', isOutdated: false, isAway: false })
  expect(exchange.findMemberBelow(LEVEL, CONFIG, 3_001)).toEqual({ address: 'c:1', isOutdated: false, isAway: true })
})
