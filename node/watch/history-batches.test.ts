import { expect, test } from 'vitest'
import { TestClient, TestNode } from './testing/fixture.ts'

test('a watch receives previous values, even for changes made before any watch existed', async () => {
  const node = await TestNode.open()
  node.write({ a: '1' })
  node.write({ a: '2', other: '1' }, { a: null }, { a: '3', '\0access': 'secret' })
  const client = new TestClient(node).watch('a', 1, 1, { previous: true })
  expect(client.takeBatches()).toEqual(['2: a=2(1)', '3: -a(2)', '4: a=3()'])
  node.write({ a: '4' })
  expect(client.takeBatches()).toEqual(['5: a=4(3)'])
})

test('a watch after revision 0 starts with all entries, unless it is exact', async () => {
  const node = await TestNode.open()
  node.write({ a: '1' }, { a: '2', '\0access': 'secret' })
  expect(new TestClient(node).watch('', 0, 1, { exact: true }).takeBatches()).toEqual(['1: a=1', '2: a=2'])
  expect(new TestClient(node).watch('', 0, 1, { previous: true }).takeBatches()).toEqual(['2 reset: a=2'])
})

test('a large transaction is sent in parts, and completed even if its last changes have other prefixes', async () => {
  const node = await TestNode.open({ responseBytes: 1 })
  node.write({ a1: '1', a2: '1', b: '1' }, { a1: '2' })
  const delivered = new TestClient(node).watch('a', 0, 1, { exact: true }).takeBatches()
  expect(delivered).toEqual(['1 more: a1=1', '1 more: a2=1', '1:', '2: a1=2'])
})

test('a partly sent transaction is replaced by a catch-up batch once it leaves the history window', async () => {
  const node = await TestNode.open({ responseBytes: 1, unreadBytesMax: 1 }, { ticksMax: 1 })
  node.write({ a0: '0' }, { a1: '1', a2: '1' })
  const client = new TestClient(node).watch('a', 1, 1, { previous: true })
  client.reads = false
  expect(client.takeBatches()).toEqual(['2 more: a1=1()'])
  for (let tick = 0; tick < 2; tick += 1) node.history.window.tick()
  client.reads = true
  expect(client.takeBatches()).toEqual(['2 merged more again: a1=1', '2 merged more: a2=1', '2 merged:'])
  node.write({ a1: '2' })
  expect(client.takeBatches()).toEqual(['3: a1=2(1)'])
})

test('watches on the same prefix share batches only if their options match', async () => {
  const node = await TestNode.open()
  node.write({ a: '1' })
  const client = new TestClient(node)
  for (const [id, previous] of [true, false, true].entries()) client.watch('a', 1, id, { exact: true, previous })
  client.takeBatches()
  node.write({ a: '2' })
  expect(client.takeBatches()).toEqual(['2: a=2(1)', '2: a=2', '2: a=2(1)'])
})

test('a progress request is answered after the pending changes, without waiting for a heartbeat', async () => {
  const node = await TestNode.open()
  const client = new TestClient(node).watch('a', null, 1, { exact: true })
  client.takeBatches()
  node.write({ a: '1' }, { b: '1' })
  client.stream.requestProgress()
  node.runPendingWork()
  expect(client.responses.map(({ batches, revision }) => [batches.length, revision]).at(-1)).toEqual([0, 2])
  expect(client.takeBatches()).toEqual(['1: a=1'])
})

test('a watch for future changes first receives its starting revision, even while the store is merging', async () => {
  const node = await TestNode.open({ rowsAtOnce: 2 })
  node.write(Object.fromEntries(Array.from({ length: 50 }, (_, n) => [`other${n}`, '1'])))
  const client = new TestClient(node).watch('a', null, 1, { exact: true })
  node.turn()
  node.write({ a: '1' })
  expect(client.takeBatches()).toEqual(['1:', '2: a=1'])
})
