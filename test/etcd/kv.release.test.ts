import { hash } from 'node:crypto'
import { inspect, isDeepStrictEqual } from 'node:util'
import type { ServiceError } from '@grpc/grpc-js'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { serveEtcd } from '../../client/frontends/etcd/server.ts'
import {
  RangeRequest_SortOrder as Order,
  RangeRequest_SortTarget as SortTarget,
  Compare_CompareTarget as Target,
} from '../../proto/gen/etcd.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { startFreshNode } from '../conformance/fresh-node.ts'
import { EtcdNodes } from '../harness/systems/etcd.ts'
import { stopOnError } from '../support/commands.ts'
import { Random } from '../support/random.ts'
import { rounds } from '../support/rounds.ts'
import { connectKv, type KvClient } from './kv-client.ts'
import { compare, type KvRequest, LEASE_IDS, put, range, remove, requestsOf, txn } from './kv-requests.ts'

/**
 * A server under test, either etcd or Decree. Decree's revisions have gaps, so before responses are compared, each
 * revision is replaced with its position in the sequence of writes.
 */
class Server {
  readonly client: KvClient
  /** The revision of each write since the store was last cleared. */
  revisions: bigint[] = []

  constructor(address: string) {
    this.client = connectKv(address)
  }

  async clear(): Promise<void> {
    await this.client.put(put('k').value)
    const { header } = await this.client.deleteRange(remove('\0', '\0').value)
    this.revisions = [header!.revision]
  }

  /** Picks a random revision, which is usually recent, but sometimes negative or in the future. */
  readonly drawRevision = (random: Random): bigint => {
    if (random.chance(0.08)) return random.pick([-1n, 2n ** 40n, 2n ** 63n - 1n])
    return this.revisions.at(-1 - random.below(Math.min(this.revisions.length, random.pick([3, 30]))))!
  }

  /** Sends a request. Returns the response or error, normalized so that etcd and Decree can be compared. */
  async send(request: KvRequest): Promise<unknown> {
    try {
      const response = await this.#call(request)
      const revision = response.header!.revision
      if (revision > this.revisions.at(-1)!) this.revisions.push(revision)
      return this.#comparable(response)
    } catch (error) {
      const { code, details } = error as ServiceError
      return { code, details }
    }
  }

  #call({ $case, value }: KvRequest) {
    if ($case === 'requestRange') return this.client.range(value)
    if ($case === 'requestPut') return this.client.put(value)
    return $case === 'requestTxn' ? this.client.txn(value) : this.client.deleteRange(value)
  }

  #comparable(part: unknown, name = ''): unknown {
    if (typeof part === 'bigint' && /revision/i.test(name)) {
      return part === 0n ? 'none' : this.revisions.findLastIndex((revision) => revision <= part)
    }
    if (['clusterId', 'memberId', 'raftTerm'].includes(name)) return part !== 0n
    if (Buffer.isBuffer(part)) return part.length > 100 ? hash('sha1', part) : part.toString('hex')
    if (Array.isArray(part)) return part.map((element) => this.#comparable(element))
    if (typeof part !== 'object' || part === null) return part
    return Object.fromEntries(Object.entries(part).map(([key, value]) => [key, this.#comparable(value, key)]))
  }
}

let etcd: Server
let decree: Server
const stops: (() => unknown)[] = []

beforeAll(async () => {
  const [etcdAddress = '', address = ''] = await freeAddresses(2)
  const nodes = new EtcdNodes([etcdAddress])
  nodes.start(etcdAddress)
  stops.push(() => nodes.stop())
  const node = await startFreshNode()
  stops.push(node.stop)
  const options = { address, servers: [node.address], tls: null, origins: [], connectionsMax: 100, version: '1' }
  stops.push(await serveEtcd(options, { info: () => {}, warn: () => {}, error: () => {} }, node.accept))
  await stopOnError(nodes, () => nodes.leader())
  etcd = new Server(etcdAddress)
  decree = new Server(address)
  for (const { client } of [etcd, decree]) {
    stops.push(client.close)
    for (const ID of LEASE_IDS) await client.leaseGrant({ ID, TTL: 3_600n })
  }
})

afterAll(async () => {
  for (const stop of stops.reverse()) await stop()
})

beforeEach(async () => void (await Promise.all([etcd.clear(), decree.clear()])))

/** Sends a request to both servers, expects the same answer, and returns it. */
async function expectSame(request: KvRequest | ((server: Server) => KvRequest)): Promise<unknown> {
  const requests = [etcd, decree].map((server) => (typeof request === 'function' ? request(server) : request))
  const [expected, actual] = await Promise.all([etcd.send(requests[0]!), decree.send(requests[1]!)])
  if (!isDeepStrictEqual(actual, expected))
    expect(actual, inspect(requests[1], { depth: 20, breakLength: Infinity, compact: true })).toEqual(expected)
  return actual
}

/** Like `expectSame`, for a request that must succeed. */
async function expectServed(request: Parameters<typeof expectSame>[0]): Promise<void> {
  expect(await expectSame(request)).toHaveProperty('header')
}

const times = <T>(count: number, make: (index: number) => T) => Array.from({ length: count }, (_, index) => make(index))

test.each(times(rounds(40, 4), (seed) => seed))(
  'random requests get the same answers as in etcd, seed %i',
  async (seed) => {
    const [forEtcd, forDecree] = [etcd, decree].map((server) => requestsOf(new Random(seed), server.drawRevision))
    for (let step = 0; step < 150; step += 1) await expectSame((server) => (server === etcd ? forEtcd! : forDecree!)())
  },
)

describe('an invalid request', () => {
  const puts = (count: number) => times(count, (index) => put(`k${index}`))
  const nested = (...operations: KvRequest[]) => txn([], operations)

  test.each<[string, KvRequest]>([
    ['key is not provided', range('', 'z')],
    ['key is not provided', remove('', '\0')],
    ['key is not provided', txn([], [], [nested(remove('', 'z'))])],
    ['too many operations', txn([], puts(129))],
    ['too many operations', nested(nested(...puts(128)))],
    ['duplicate key', nested(put('a'), remove('a'))],
    ['duplicate key', nested(nested(put('b')), remove('a', 'c'))],
    ['duplicate key', nested(nested(put('a')), txn([], [], [put('a')]))],
    ['key not found', { $case: 'requestTxn', value: { compare: [], success: [{ request: undefined }], failure: [] } }],
    ['lease not found', nested(range('a', '', { revision: 2n ** 40n }), put('a', '', { lease: 99n }))],
    ['future revision', nested(put('a'), range('a', '', { revision: 2n ** 40n }))],
  ])('fails as in etcd with "%s", and writes nothing (%#)', async (text, request) => {
    expect(await expectSame(request)).toMatchObject({ details: expect.stringContaining(text) })
    expect(await expectSame(range('\0', '\0'))).toMatchObject({ count: 0n })
  })

  const lease = 'etcd/lease/0000000000000007'
  test.each<[string, KvRequest]>([
    // etcd 3.4 crashes when it sorts by an unknown target. Later versions return this error.
    ['invalid sort option', range('a', 'b', { sortTarget: SortTarget.UNRECOGNIZED })],
    ['invalid sort option', nested(range('a', 'b', { sortOrder: Order.UNRECOGNIZED }))],
    ['reserved for leases', range(lease)],
    ['reserved for leases', range(lease, '', { serializable: true })],
    ['reserved for leases', put(lease)],
    ['reserved for leases', remove(lease)],
    ['reserved for leases', txn([compare(lease)], [])],
    ['reserved for leases', txn([compare(lease, { target: Target.MOD })], [put(lease)])],
    ['reserved for leases', txn([], [], [nested(put(lease))])],
  ])('is rejected with "%s" (%#)', async (text, request) => {
    expect(await decree.send(request)).toMatchObject({ code: 3, details: expect.stringContaining(text) })
  })
})

test("a descending range includes keys that Decree stores before etcd's lowest possible key", async () => {
  await expectServed(txn([], [put('\0'), put('a'), put('b')]))
  await expectServed(range('\0', '\0', { limit: 1n, sortOrder: Order.DESCEND }))
})

test('the largest values can be compared, swapped and returned', async () => {
  const values = [Buffer.alloc(1_570_000, 0xff), Buffer.alloc(1_570_000, '\n')]
  for (const [index, value] of values.entries()) {
    await expectServed(put(`v${index}`, value))
    const isEqual = compare(`v${index}`, { target: Target.VALUE, targetUnion: { $case: 'value', value } })
    expect(await expectSame(txn([isEqual], [range(`v${index}`)]))).toMatchObject({ succeeded: true })
  }
  await expectServed(txn([], [range('v', 'w'), put('v0', values[1], { prevKv: true }), range('v', 'w')]))
  await expectServed(txn([], [put('v0', '', { ignoreValue: true, prevKv: true }), remove('v1', '', true), range('v0')]))
})

test('a request can contain 128 large comparisons and 128 large operations', async () => {
  const value = Buffer.alloc(6_000, 0xfe)
  const puts = times(128, (index) => put(`k${index}`, value, { prevKv: true, lease: 7n }))
  const comparisons = times(128, (index) =>
    compare(`k${index}`, { target: Target.VALUE, targetUnion: { $case: 'value', value } }),
  )
  await expectServed(txn([], puts))
  expect(await expectSame(txn(comparisons, puts))).toMatchObject({ succeeded: true })
})

test.each([
  [-1n, 'has been compacted'],
  [2n ** 40n, 'is a future revision'],
])('compacting revision %i fails as in etcd', async (revision, text) => {
  for (const { client } of [etcd, decree])
    await expect(client.compact({ revision, physical: false })).rejects.toThrow(text)
})

test('one request can delete more keys than an ordinary program can write', async () => {
  for (let at = 0; at < 5_000; at += 125)
    await expectServed(
      txn(
        [],
        times(125, (n) => put(`many/${at + n}`)),
      ),
    )
  expect(await expectSame(remove('many/', 'many0'))).toMatchObject({ deleted: 5_000n })
})

describe('with more keys than one program can read', () => {
  const KEYS = 1_200
  const keyAt = (index: number) => Buffer.of(0x6e, index >> 8, index & 0xff)

  beforeEach(async () => {
    for (let at = 0; at < KEYS; at += 120)
      await expectServed(
        txn(
          [],
          times(120, (n) => put(keyAt(at + n), `${n}`)),
        ),
      )
  })

  test('the pages of a list show one revision in byte order, with exact counts', async () => {
    await expectServed(remove(keyAt(700), keyAt(900)))
    for (let at = 0; at < KEYS; at += 250) {
      const from = at === 0 ? 'n' : Buffer.concat([keyAt(at - 1), Buffer.of(0)])
      await expectServed(({ revisions }) => range(from, 'o', { limit: 250n, revision: revisions.at(-2)! }))
      await expectServed(range(from, 'o', { limit: 250n, sortOrder: Order.DESCEND }))
    }
  })

  test("each range in a transaction sees the transaction's earlier writes", async () => {
    const first = range('n', 'o', { limit: 5n })
    const writes = [put(keyAt(1), 'new', { prevKv: true }), remove(keyAt(2), keyAt(1_100), true), put('n', 'created')]
    await expectServed(
      txn([], [first, ...writes.flatMap((write) => [write, first]), remove(keyAt(5), keyAt(1_150), true)]),
    )
  })
})
