import { afterEach, describe, expect, test, vi } from 'vitest'
import { ChangeBlock } from './change-block.ts'
import type { WatchOptions } from './options.ts'
import { TestClient, TestNode, type Writes } from './testing/fixture.ts'

afterEach(() => vi.restoreAllMocks())

/** Creates `count` clients that watch all keys and have received their initial batch. */
function watchAll(node: TestNode, count: number): readonly TestClient[] {
  const clients = Array.from({ length: count }, () => new TestClient(node).watch('', null))
  for (const client of clients) client.takeBatches()
  return clients
}

function manyKeys(count: number): Writes {
  return Object.fromEntries(Array.from({ length: count }, (_, n) => [`k${n}`, 'v']))
}

describe('watches on the same prefix', () => {
  test('share the encoding of transactions, even in different calls', async () => {
    const node = await TestNode.open()
    const clients = watchAll(node, 20)
    const copied = vi.spyOn(ChangeBlock.prototype, 'change')
    node.write({ a: '1' }, { b: '2' })
    for (const client of clients) expect(client.takeBatches()).toEqual(['1: a=1', '2: b=2'])
    expect(copied).toHaveBeenCalledTimes(2)
  })

  test('receive a single copy of a large value if they share a call', async () => {
    const node = await TestNode.open()
    const client = new TestClient(node)
    for (let id = 1; id <= 10; id += 1) client.watch('', null, id)
    client.takeBatches()
    node.write({ a: 'v'.repeat(2_000_000) })
    expect(client.takeBatches()).toHaveLength(10)
    expect(client.sizes.reduce((sum, size) => sum + size)).toBeLessThan(2_001_000)
  })
})

describe('a lagging client', () => {
  const LAG = { lagTicks: 10, lagRevisions: 3, unreadBytesMax: 1 }

  /** Creates two stalled clients. The first stops reading after revision 1, and the second after revision 3. */
  async function stalled(options: Partial<WatchOptions> = {}) {
    const node = await TestNode.open({ ...LAG, ...options })
    const [first, second] = watchAll(node, 2) as [TestClient, TestClient]
    first.reads = false
    node.write({ a: '1' })
    for (const client of [first, second]) client.takeBatches()
    second.reads = false
    node.write({ b: '2' }, { c: '3' })
    second.takeBatches()
    node.write({ a: '4' }, { d: '5' })
    node.write({ c: null }, { a: '7' })
    for (const client of [first, second]) client.reads = true
    return { node, first, second }
  }

  test('gets each transaction of a burst if it resumes reading soon', async () => {
    const { node, second } = await stalled()
    node.wait(LAG.lagTicks - 1)
    expect(second.takeBatches()).toEqual(['4: a=4', '5: d=5', '6: -c', '7: a=7'])
  })

  test('gets each transaction if no other watch has its prefix', async () => {
    const node = await TestNode.open(LAG)
    const [client] = watchAll(node, 1) as [TestClient]
    client.reads = false
    for (const value of '12345') node.write({ a: value })
    node.wait(LAG.lagTicks)
    client.reads = true
    expect(client.takeBatches()).toEqual(['1: a=1', '2: a=2', '3: a=3', '4: a=4', '5: a=5'])
  })

  test('gets each transaction if it is only a few revisions behind', async () => {
    const { node, second } = await stalled({ lagRevisions: 5 })
    node.wait(LAG.lagTicks)
    expect(second.takeBatches()).toEqual(['4: a=4', '5: d=5', '6: -c', '7: a=7'])
  })

  test('gets each key once, from a batch that it shares with clients at other revisions', async () => {
    const { node, first, second } = await stalled()
    node.wait(LAG.lagTicks)
    const copied = vi.spyOn(ChangeBlock.prototype, 'change')
    expect(second.takeBatches()).toEqual(['7 merged more: d=5', '7 merged: -c a=7'])
    expect(first.takeBatches()).toEqual(['7 merged more: b=2', '7 merged more: d=5', '7 merged: -c a=7'])
    expect(copied).toHaveBeenCalledTimes(4)
  })

  /**
   * Lets the client lag until the node merges its backlog into one batch. The client then reads only the first part of
   * that batch.
   */
  function beginMerged(node: TestNode, client: TestClient): void {
    node.wait(LAG.lagTicks)
    client.readOnce()
    client.reads = false
    expect(client.takeBatches()).toEqual([expect.stringMatching(/^7 merged more: /)])
    client.reads = true
  }

  test('receives the whole merged batch although its keys keep changing', async () => {
    const { node, second } = await stalled()
    beginMerged(node, second)
    node.write({ a: '8', d: '8' })
    expect(second.takeBatches()).toEqual(['7 merged: -c a=7', '8: a=8 d=8'])
  })

  test('restarts its merged batch if that batch is evicted to make room for another', async () => {
    const { node, first, second } = await stalled({ mergedBytesMax: 1_500 })
    beginMerged(node, second)
    node.write({ e: '8' })
    node.wait(LAG.lagTicks)
    first.takeBatches()
    expect(second.takeBatches()).toEqual(['8 merged again: a=4 d=5 -c a=7 e=8'])
  })

  test('never gets a value newer than its shared batch when values are read from the store', async () => {
    const { node, first, second } = await stalled({ valueBytesMax: 0 })
    node.wait(LAG.lagTicks)
    expect(second.takeBatches().at(-1)).toBe('7 merged: -c a=7')
    node.write({ b: '8' })
    expect(first.takeBatches()).toEqual(['8 merged: b=8 -c a=7 d=5'])
  })

  test('gets each transaction if it has just resumed at an old revision and reads promptly', async () => {
    const { node } = await stalled()
    node.wait(LAG.lagTicks)
    expect(new TestClient(node).watch('', 3).takeBatches()).toEqual(['4: a=4', '5: d=5', '6: -c', '7: a=7'])
  })
})

describe('a large decree', () => {
  test('is read over several turns, and its revision is not reported until it has been sent', async () => {
    const node = await TestNode.open({ rowsAtOnce: 10 })
    const client = new TestClient(node).watch('k999', null)
    client.takeBatches()
    node.write(manyKeys(1_000))
    let turns = 0
    for (; !client.responses.some(({ batches }) => batches.length > 0); turns += 1) {
      client.stream.sendHeartbeat()
      client.readOnce()
      expect(client.responses.filter(({ revision }) => revision > 0)).toEqual([])
      expect(node.turn()).toBe(true)
    }
    expect(turns).toBeGreaterThan(50)
    expect(client.takeBatches()).toEqual(['1: k999=v'])
  })

  test('is delivered to a watch that resumes while the decree is being read, but not to a new watch', async () => {
    const node = await TestNode.open({ rowsAtOnce: 10 })
    watchAll(node, 1)
    node.write({ a: '1' })
    node.write(manyKeys(200))
    const clients: [resumed: TestClient, begun: TestClient][] = []
    do clients.push([new TestClient(node).watch('k0', 1), new TestClient(node).watch('k0', null)])
    while (node.turn() && clients.length < 30)
    for (const [resumed, begun] of clients) {
      expect(resumed.takeBatches().join()).toMatch(/^(1:,)?2 more: k0=v,2:$/)
      expect(begun.takeBatches()).toEqual(['2:'])
    }
  })

  test('is sent without splitting transactions, unless one is too large', async () => {
    const node = await TestNode.open({ rowsAtOnce: 3 })
    const [client] = watchAll(node, 1)
    node.write({ a: '1', b: '1' }, { c: '2', d: '2' }, { e: '3', f: '3', g: '3', h: '3' }, { i: '4' })
    expect(client?.takeBatches()).toEqual(['1: a=1 b=1', '2: c=2 d=2', '3 more: e=3 f=3 g=3', '3: h=3', '4: i=4'])
  })

  test('is resent if its values are evicted between two parts', async () => {
    const node = await TestNode.open({ responseBytes: 1, unreadBytesMax: 1, valueBytesMax: 1 })
    const [client] = watchAll(node, 1) as [TestClient]
    client.reads = false
    node.write({ a: '1', b: '1' })
    expect(client.takeBatches()).toEqual(['1 more: a=1'])
    node.write({ a: null })
    client.reads = true
    expect(client.takeBatches()).toEqual(['0 merged more again: -a', '1 merged more: b=1', '2 merged:'])
  })
})

test('each event loop turn examines a bounded number of decrees, however many watches resume', async () => {
  const node = await TestNode.open({ rowsAtOnce: 10 })
  watchAll(node, 1)
  for (let slot = 0; slot < 1_000; slot += 1) node.write({ a: 'v' })
  node.watches.reject('')
  node.wait(1)
  const client = new TestClient(node)
  for (let id = 1; id <= 20; id += 1) client.watch(`other ${id}`, 1, id)
  const searched = vi.spyOn(ChangeBlock.prototype, 'matching')
  for (; node.turn(); searched.mockClear()) expect(searched.mock.calls.length).toBeLessThan(500)
  expect(client.takeBatches()).toEqual(Array(20).fill('1000:'))
})
