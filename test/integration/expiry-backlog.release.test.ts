import { expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { leaseKey } from '../../client/frontends/etcd/keys.ts'
import { expireBehindBacklog } from '../support/expiry-backlog.ts'
import { startWithFrontends } from '../support/frontends.ts'

async function collect<T>(entries: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = []
  for await (const entry of entries) all.push(entry)
  return all
}

it('no kind of read sees an expired key that waits behind a backlog', async () => {
  const node = await startWithFrontends({ historyTime: '300s' })
  onTestFinished(node.stop)
  const { db } = node
  const etcd = async (path: string, request: object) => (await node.etcd(path, request)) as Record<string, unknown>
  const range = async (request: object) => {
    const { header, kvs = [], count = '0' } = await etcd('kv/range', request)
    expect(header).toBeDefined()
    return [kvs, count]
  }
  // Each read has its own key, so that no read benefits from the deletion that another one has caused.
  const plain = JSON.stringify(['get', 'scan/1', 'count/1', 'snapshot/1', 'typed/1', 'tx', 'large/z'])
  const leased = JSON.stringify(['owned', 'etcd-key', 'etcd-range/1', 'etcd-count/1', 'renewed'])
  const leases = JSON.stringify([1n, 2n, 3n, 4n, 5n].map(leaseKey))
  await db.load(Array.from({ length: 1_500 }, (_, n) => [`large/${n}`, 'v']))
  const large = { request_range: { key: btoa('large/'), range_end: btoa('large0') } }
  await expireBehindBacklog(
    db,
    60,
    `for name in ${plain} { put name "v" ttl ms; }
    for n in range(5) { lease = ${leases}[n]; put lease 60 ttl ms; put (${leased}[n]) "v" ttl lease; }`,
  )
  const reads = {
    get: db.get('get'),
    owned: db.get('owned'),
    scan: collect(db.scan('scan/')),
    count: db.count('count/'),
    snapshot: collect(db.scan('snapshot/', { at: 'now' })),
    typed: collect(db.collection('typed/', z.string()).scan({ at: 'now' })),
    transaction: db.transact((tx) => tx.get('tx')),
    etcdKey: range({ key: btoa('etcd-key') }),
    etcdRange: range({ key: btoa('etcd-range/'), range_end: btoa('etcd-range0') }),
    etcdCount: range({ key: btoa('etcd-count/'), range_end: btoa('etcd-count0'), count_only: true }),
    etcdLargeTxn: etcd('kv/txn', { success: [large] }).then((txn) => /"count":"(\d+)"/.exec(JSON.stringify(txn))?.[1]),
    renewal: etcd('lease/keepalive', { ID: 5 }).then(({ result }) => (result as { TTL?: string }).TTL ?? '0'),
  }
  const results = await Promise.all(Object.entries(reads).map(async ([name, read]) => [name, await read]))
  expect(Object.fromEntries(results)).toEqual({
    get: null,
    owned: null,
    scan: [],
    count: 0,
    snapshot: [],
    typed: [],
    transaction: null,
    etcdKey: [[], '0'],
    etcdRange: [[], '0'],
    etcdCount: [[], '0'],
    etcdLargeTxn: '1500',
    renewal: '0',
  })
  expect(await db.count('cache/', { timeoutMs: 30_000 })).toBe(0)
})
