import { expect, test } from 'vitest'
import type { Config } from '../core/index.ts'
import { LEVEL } from '../exec/index.ts'
import { PeerStatusExchange } from './peer-status.ts'

const CONFIG: Config = {
  cluster: 'c0ffee',
  version: 1,
  members: ['a', 'b', 'c'].map((id) => ({ id, address: `${id}:1` })),
}

/** Returns node `a`'s `PeerStatusExchange` and a function that simulates a peer reporting its feature level. */
function newsOfA() {
  const ignore = {
    recordPeerSecret: () => undefined,
    recordPeerShortage: () => undefined,
    onPong: () => undefined,
    ponged: () => undefined,
  }
  const sources = { access: ignore, capacity: ignore, comparison: ignore, time: ignore, watching: ignore }
  const news = new PeerStatusExchange('a', undefined, 1_000, sources as never)
  const hear = (from: string, level: number) =>
    news.onPong({ cluster: CONFIG.cluster, from, to: 'a', sentAtUs: 0, clockMs: 0, answer: [], level })
  return { news, hear }
}

test('a feature can be used when no member is known to run software without it', () => {
  const { news, hear } = newsOfA()
  expect(news.below(1, CONFIG, 1_500)).toEqual({ address: 'b:1', isOutdated: false, isAway: false })
  hear('b', LEVEL + 1)
  hear('c', 0)
  expect(news.below(1, CONFIG, 60_000)).toEqual({ address: 'c:1', isOutdated: true })
  hear('c', LEVEL)
  expect(news.below(1, CONFIG, 1_500)).toBeNull()
  expect(news.below(LEVEL + 1, CONFIG, 1_500)).toEqual({ address: 'a:1', isOutdated: true })
  const joining = { ...CONFIG, change: { add: { id: 'd', address: 'd:1' }, remove: null, timeMs: 0 } }
  expect(news.below(1, joining, 1_500)).toEqual({ address: 'd:1', isOutdated: false, isAway: false })
})

test('a member that has been silent since the start is away', () => {
  const { news, hear } = newsOfA()
  hear('b', LEVEL)
  expect(news.below(1, CONFIG, 3_000)).toEqual({ address: 'c:1', isOutdated: false, isAway: false })
  expect(news.below(1, CONFIG, 3_001)).toEqual({ address: 'c:1', isOutdated: false, isAway: true })
})
