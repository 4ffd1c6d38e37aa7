import { expect, test } from 'vitest'
import { LIMITS } from '../limits.ts'
import { KnownClusters } from './known-clusters.ts'

const plain = (cluster: string) => ({ cluster })
const restored = (cluster: string, revision: number, source: string) => ({
  cluster,
  latestRestore: { revision, source: { cluster: source, revision: 1 } },
})
const B = restored('b', 20, 'a')

test.each([
  ['the source of a restore, even if it never met it', [B], plain('a')],
  ['a cluster that it met before a restore', [plain('x'), B], plain('x')],
  ['the source of an earlier restore', [B, restored('c', 30, 'b')], plain('a')],
  ['an unknown cluster whose restore is older', [B], restored('x', 10, 'a')],
  ['a lagging node of a cluster that a second restore has replaced', [B, restored('c', 30, 'a')], plain('b')],
  ['a replaced cluster after it has met a recreated one', [B, plain('x')], plain('a')],
])('a connection rejects %s', (_, met, server) => {
  const clusters = new KnownClusters()
  for (const each of met) expect(clusters.admit(each)).toBe(true)
  expect(clusters.admit(server)).toBe(false)
})

test.each([
  ['a recreated cluster', [plain('a'), B], plain('x')],
  ['its cluster after it has met a stray node', [plain('a'), plain('x')], plain('a')],
  ['its restored cluster after it has met a stray node', [B, plain('x')], B],
  ['a lagging node of the restored cluster', [plain('b'), B], plain('b')],
  ['a node that knows only of an earlier restore into the same cluster', [B], restored('b', 10, 'a')],
  ['a node that has not joined a cluster', [B], {}],
  ['a cluster that has restored its own backup', [restored('a', 20, 'a')], plain('a')],
  ['a replaced cluster after a newer restore into it', [B, restored('a', 30, 'b')], plain('a')],
])('a connection accepts %s', (_, met, server) => {
  const clusters = new KnownClusters()
  for (const each of [...met, server]) expect(clusters.admit(each)).toBe(true)
})

test('a connection remembers a bounded list of ids, which includes the latest source', () => {
  const clusters = new KnownClusters()
  for (let n = 0; n < 100; n += 1) clusters.admit(plain(`${n}`))
  clusters.admit(B)
  expect(clusters.restore.replaced).toHaveLength(LIMITS.replacedClustersMax)
  expect(clusters.restore.replaced.slice(-2)).toEqual(['99', 'a'])
  clusters.admit(restored('c', 30, 'x'.repeat(10_000)))
  expect(clusters.restore.replaced.join().length).toBeLessThan(100)
})
