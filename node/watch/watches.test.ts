import { expect, test } from 'vitest'
import { BEING_DELETED_EXPIRY } from '../../lang/keys.ts'
import { RESTORE_REVISIONS } from '../../proto/util/revisions.ts'
import { TestClient, TestNode } from './testing/fixture.ts'

test('a watch receives each transaction on its keys, complete and in order', async () => {
  const node = await TestNode.open()
  node.write({ 'a/1': 'old' })
  const client = new TestClient(node).watch('a/', null)
  expect(client.takeBatches()).toEqual(['1:'])
  node.write({ 'a/1': 'x', 'a/2': 'x', b: 'x' }, { b: 'y' }, { 'a/1': 'z' }, { 'a/2': null })
  expect(client.takeBatches()).toEqual(['2: a/1=x a/2=x', '4: a/1=z', '5: -a/2'])
  expect(client.takeBatches()).toEqual([])
})

test("a batch of all entries stays open while an owner's keys are only partly deleted", async () => {
  const node = await TestNode.open()
  const owned = { value: 'x', owner: 'session' }
  node.write({ session: 'x', 'a/1': owned, 'a/2': owned, 'a/3': 'x' })
  node.write({ session: { value: 'x', expiresMs: BEING_DELETED_EXPIRY }, 'a/1': null })
  const client = new TestClient(node).watch('a/', 0)
  expect(client.takeBatches()).toEqual(['2 reset more: a/2=x a/3=x'])
  node.write({ session: null, 'a/2': null })
  expect(client.takeBatches()).toEqual(['3 reset: -a/2'])
})

test('watches with equal or nested prefixes in one call each receive their matching changes', async () => {
  const node = await TestNode.open()
  const client = new TestClient(node).watch('', null, 1).watch('a', null, 2).watch('ab', null, 3).watch('ab', null, 4)
  client.takeBatches()
  node.write({ ab: 'x' })
  node.runPendingWork()
  expect(client.responses.flatMap(({ batches }) => batches.map(({ watch }) => watch))).toEqual([1, 2, 3, 4])
  client.stream.remove(3)
  client.takeBatches()
  node.write({ ab: 'y' }, { b: 'y' })
  expect(client.takeBatches()).toEqual(['2: ab=y', '3: b=y', '2: ab=y', '2: ab=y'])
})

test('a decree whose transactions cannot be separated is sent as one merged batch', async () => {
  const node = await TestNode.open()
  const client = new TestClient(node).watch('', null)
  client.takeBatches()
  node.merge([node.decree([{ a: '1' }, { a: '2', b: '2' }], false)])
  expect(client.takeBatches()).toEqual(['2 merged: a=2 b=2'])
})

test('a decree is not delivered until all earlier slots are merged', async () => {
  const node = await TestNode.open()
  const client = new TestClient(node).watch('', null)
  client.takeBatches()
  const first = node.decree([{ a: '1' }])
  const second = node.decree([{ a: '2' }])
  const third = node.decree([{ a: '3' }])
  node.merge([second], { complete: 0 })
  node.merge([third], { complete: 0 })
  expect(client.takeBatches()).toEqual([])
  node.merge([first])
  expect(client.takeBatches()).toEqual(['1: a=1', '2: a=2', '3: a=3'])
})

test('a watch resumes from memory, even in the middle of a decree', async () => {
  const node = await TestNode.open()
  new TestClient(node).watch('', null)
  node.write({ a: '1' }, { a: '2' }, { a: '3' })
  node.write({ b: '4' })
  expect(new TestClient(node).watch('', 1).takeBatches()).toEqual(['2: a=2', '3: a=3', '4: b=4'])
  expect(new TestClient(node).watch('b', 1).takeBatches()).toEqual(['4: b=4'])
  expect(new TestClient(node).watch('c', 1).takeBatches()).toEqual(['4:'])
  expect(new TestClient(node).watch('', 4).takeBatches()).toEqual(['4:'])
})

test('overlapping watches each receive their matching transactions, however large their ids', async () => {
  const node = await TestNode.open()
  new TestClient(node).watch('', null)
  node.write({ a: '1' }, { a: '2', b: '2' }, { b: '3' }, { a: '4' })
  const client = new TestClient(node)
  client
    .watch('', 1, 128)
    .watch('', 2, 16_384)
    .watch('a', 1, 2 ** 31)
    .watch('b', 1, 2 ** 52)
  node.runPendingWork()
  const delivered = new Map<number, string[]>()
  for (const { watch, revision, changes } of client.responses.flatMap(({ batches }) => batches)) {
    delivered.set(watch, [
      ...(delivered.get(watch) ?? []),
      `${revision}: ${changes
        .map(({ key }) => key)
        .toSorted()
        .join(' ')}`,
    ])
  }
  expect([...delivered]).toEqual([
    [128, ['2: a b', '3: b', '4: a']],
    [16_384, ['3: b', '4: a']],
    [2 ** 31, ['2: a', '4: a']],
    [2 ** 52, ['2: b', '3: b']],
  ])
})

test('a watch that begins at 0 gets all entries, then all changes', async () => {
  const node = await TestNode.open({ rowsAtOnce: 2 })
  node.write({ a: 'x', b: 'x', c: 'x', d: 'x', e: 'x' }, { b: null })
  const client = new TestClient(node).watch('', 0)
  expect(client.takeBatches()).toEqual(['2 reset more: a=x', '2 reset more: c=x d=x', '2 reset: e=x'])
  node.write({ a: 'y' })
  expect(client.takeBatches()).toEqual(['3: a=y'])
})

test('a watch that resumes late gets the latest state of each key, including deletions', async () => {
  const node = await TestNode.open()
  node.write({ a: '1', b: '1', c: '1' })
  node.write({ a: '2' }, { a: '3' }, { b: null })
  expect(new TestClient(node).watch('', 1).takeBatches()).toEqual(['4 merged: a=3 -b'])
})

test('a resuming watch gets all entries if tombstones may have been dropped', async () => {
  const node = await TestNode.open()
  node.write({ a: '1', b: '1', c: '1' })
  node.write({ b: null })
  node.write({ a: '3' })
  node.merge([], { floor: 2 })
  expect(new TestClient(node).watch('', 1).takeBatches()).toEqual(['3 reset: a=3 c=1'])
  expect(new TestClient(node).watch('', 2).takeBatches()).toEqual(['3 merged: a=3'])
})

test('a resuming watch receives the transactions that it missed as one merged batch', async () => {
  const node = await TestNode.open()
  node.write({ a: '1' }, { a: null })
  node.merge([node.decree([{ b: 'x' }, { c: 'x' }])])
  expect(new TestClient(node).watch('', 2).takeBatches()).toEqual(['4 merged: b=x c=x'])
})

test('a restore resets every watch, because its revision may come from another cluster', async () => {
  const node = await TestNode.open()
  node.write({ a: '1' })
  const clients = [1, 11].map((after) => new TestClient(node).watch('a', after))
  for (const client of clients) client.takeBatches()
  const late = new TestClient(node)
  node.revision += RESTORE_REVISIONS + 50
  node.merge([node.decree([{ b: 'x' }], false)])
  for (const client of clients) expect(client.takeBatches()).toEqual([`${node.revision} reset: a=1`])
  expect(late.watch('b', 11).takeBatches()).toEqual([`${node.revision} reset: b=x`])
  node.write({ a: '2' })
  for (const client of clients) expect(client.takeBatches()).toEqual([`${node.revision}: a=2`])
})

test('a watch that has seen the restored entries gets nothing while an empty node catches up', async () => {
  const node = await TestNode.open()
  node.revision += RESTORE_REVISIONS + 50
  const known = node.revision + 3
  const client = new TestClient(node).watch('', known)
  expect(client.takeBatches()).toEqual([`${known}:`])
  for (const key of ['a', 'b', 'c']) node.merge([node.decree([{ [key]: 'x' }], false)])
  expect(client.takeBatches()).toEqual([])
  node.write({ a: 'y' })
  expect(client.takeBatches()).toEqual([`${known + 1}: a=y`])
})

test('changes made during the row scan are appended to the same batch', async () => {
  const node = await TestNode.open({ rowsAtOnce: 2 })
  node.write({ a: '1', b: '1', c: '1', d: '1', e: '1', f: '1' })
  const client = new TestClient(node).watch('', 0)
  node.turn()
  node.write({ a: '2' }, { f: '2' }, { a: '3' })
  node.write({ b: null })
  expect(client.takeBatches()).toEqual([
    '1 reset more: a=1 b=1',
    '1 reset more: c=1 d=1',
    '1 reset more: e=1 f=2',
    '5 reset: a=2 f=2 a=3 -b',
  ])
})

test('the rows are scanned again if too much changed during the first scan', async () => {
  const node = await TestNode.open({ rowsAtOnce: 2, keyBytesMax: 1, keptBytesMax: 1 })
  node.write({ a: '1', b: '1', c: '1', d: '1', e: '1', f: '1' })
  const client = new TestClient(node).watch('', 0)
  node.turn()
  node.write({ a: '2', b: null })
  node.write({ f: '3' })
  node.write({ c: '4' })
  expect(client.takeBatches()).toEqual([
    '1 reset more: a=1 b=1',
    '1 reset more: c=1 d=1',
    '1 reset more: e=1',
    '4 reset more: a=2 -b',
    '4 reset more: c=4',
    '4 reset more: f=3',
    '4 reset:',
  ])
})

test.each([0, 1])('a watch after revision %i catches up although each read outlasts the decrees', async (after) => {
  const node = await TestNode.open({ rowsAtOnce: 4, keyBytesMax: 4_000, keptBytesMax: 1_000, unreadBytesMax: 1 })
  const keys = Array.from({ length: 100 }, (_, n) => `a/${100 + n}`)
  node.write({ other: 'x' }, Object.fromEntries(keys.map((key) => [key, 'x'])))
  const expected = new Map(keys.map((key) => [key, node.revision]))
  const client = new TestClient(node).watch('a/', after)
  const parts = () => client.responses.flatMap(({ batches }) => batches)
  for (let round = 0; parts().every(({ more }) => more); round += 1) {
    expect(round).toBeLessThan(50)
    const changed = keys[(round * 37) % 100]!
    const appended = `a/${200 + round}`
    node.write({ [changed]: 'y', [appended]: 'y' })
    expected.set(changed, node.revision).set(appended, node.revision)
    for (let n = 0; n < 20; n += 1) node.write({ [`other/${n}`]: 'x' })
    client.readOnce()
    node.runPendingWork()
  }
  const received = parts().flatMap(({ changes }) => changes)
  expect(new Map(received.map(({ key, revision }) => [key, revision]))).toEqual(expected)
})

test('a paused watch waits within its batch, without delaying the other watches', async () => {
  const node = await TestNode.open({ rowsAtOnce: 2 })
  node.write({ a: '1', b: '1', c: '1' })
  const client = new TestClient(node).watch('', 0).watch('a', null, 2)
  client.stream.setPaused(1, true)
  expect(client.takeBatches()).toEqual(['1 reset more: a=1 b=1', '1:'])
  node.write({ a: '2' })
  expect(client.takeBatches()).toEqual(['2: a=2'])
  client.stream.setPaused(1, false)
  expect(client.takeBatches()).toEqual(['1 reset more: c=1', '2 reset: a=2'])
})

test('a slow client gets the latest states instead of each transaction', async () => {
  const node = await TestNode.open({ unreadBytesMax: 1, valueBytesMax: 1 })
  const client = new TestClient(node).watch('', null)
  client.takeBatches()
  client.reads = false
  node.write({ a: '1' })
  expect(client.takeBatches()).toEqual(['1: a=1'])
  for (const value of ['2', '3', '4', '5']) node.write({ a: value })
  expect(client.takeBatches()).toEqual([])
  client.reads = true
  expect(client.takeBatches()).toEqual(['5 merged: a=5'])
  node.write({ c: 'x' })
  expect(client.takeBatches()).toEqual(['6: c=x'])
})

test('changes that arrived in a snapshot are found by scanning the rows', async () => {
  const node = await TestNode.open()
  node.write({ a: '1' }, { b: '1' })
  const client = new TestClient(node).watch('', null)
  client.takeBatches()
  const decrees = [node.decree([{ a: '2' }]), node.decree([{ b: null }]), node.decree([{ a: '3' }])]
  node.merge(decrees, { isSnapshot: true })
  expect(client.takeBatches()).toEqual(['5 merged: a=3 -b'])
})

test('a client that is ahead of the node receives only changes after its own revision', async () => {
  const node = await TestNode.open()
  node.write({ a: '1' })
  const client = new TestClient(node).watch('', 3)
  expect(client.takeBatches()).toEqual(['3:'])
  node.write({ a: '2' }, { a: '3' }, { a: '4' })
  expect(client.takeBatches()).toEqual(['4: a=4'])
})

test('heartbeats report the current revision, unless a watch is behind', async () => {
  const node = await TestNode.open()
  const client = new TestClient(node).watch('a', null)
  client.takeBatches()
  node.write({ b: 'x' })
  const wait = (): void => {
    for (let tick = 0; tick < 100; tick += 1) node.watches.tick(null)
  }
  wait()
  expect(client.responses.map(({ revision }) => revision)).toEqual([1])
  node.write({ a: 'x' })
  wait()
  // The client has not received the write to `a` yet, so heartbeats must not claim revision 2.
  expect(client.responses.map(({ revision }) => revision)).toEqual([1])
  client.takeBatches()
  wait()
  expect(client.responses.map(({ revision }) => revision)).toEqual([2])
})

test('a node that loses contact with its peers closes existing calls and rejects new ones', async () => {
  const node = await TestNode.open()
  const client = new TestClient(node).watch('', null)
  node.watches.tick('this node has lost contact with the other nodes.')
  expect(client.why).toBe('this node has lost contact with the other nodes.')
  expect(() => new TestClient(node)).toThrow('this node has lost contact with the other nodes.')
  expect(node.watches.size).toBe(0)
})

test('change tracking stops after a period without watches', async () => {
  const node = await TestNode.open({ quietTicksMax: 3 })
  const client = new TestClient(node).watch('', null)
  node.watches.end(client.stream)
  node.watches.tick(null)
  expect(node.watches.isActive).toBe(true)
  for (let tick = 0; tick < 3; tick += 1) node.watches.tick(null)
  expect(node.watches.isActive).toBe(false)
})

test('changes made before the first watch are sent individually if change tracking is always on', async () => {
  const delivered = async (options: object) => {
    const node = await TestNode.open(options)
    node.watches.tick(null)
    for (const value of ['1', '2', '3']) node.write({ a: value })
    return new TestClient(node).watch('', 1).takeBatches()
  }
  expect(await delivered({ quietTicksMax: Number.POSITIVE_INFINITY })).toEqual(['2: a=2', '3: a=3'])
  expect(await delivered({})).toEqual(['3 merged: a=3'])
})

test('after a snapshot, watches begin when the node learns the decree of its last slot', async () => {
  const node = await TestNode.open()
  const decree = node.decree([{ a: '1' }])
  node.merge([], { complete: decree.slot })
  const client = new TestClient(node).watch('', null)
  expect(client.takeBatches()).toEqual([])
  node.learn(decree)
  node.watches.tick(null)
  expect(client.takeBatches()).toEqual(['1:'])
})
