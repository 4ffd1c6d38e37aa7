import { on } from 'node:events'
import { Client, credentials } from '@grpc/grpc-js'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type KeyValue, WatchRequest, WatchResponse } from '../../proto/gen/etcd.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { EtcdNodes } from '../harness/systems/etcd.ts'
import { STABLE_LEADER_OPTIONS } from '../support/cluster.ts'
import { stopOnError } from '../support/commands.ts'
import { type EtcdCluster, startEtcdCluster } from '../support/etcd-cluster.ts'
import { statusOf as nodeStatus } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

let etcd: EtcdNodes
let decree: EtcdCluster

beforeAll(async () => {
  etcd = new EtcdNodes(await freeAddresses(1))
  for (const address of etcd.addresses) etcd.start(address)
  ;[decree] = await Promise.all([
    startEtcdCluster(async () => STABLE_LEADER_OPTIONS),
    stopOnError(etcd, () => etcd.leader()),
  ])
})

afterAll(() => Promise.all([etcd?.stop(), decree?.nodes.stop()]))

const base64 = (text: string) => Buffer.from(text).toString('base64')
const prefix = (name: string) => ({ key: base64(`${name}/`), range_end: base64(`${name}0`) })
const putOf = (key: string, value: string) => ({ key: base64(key), value: base64(value) })

/** A test client that opens one watch stream to a server, and can also write to that server. */
class Session implements Disposable {
  readonly #address: string
  readonly #client: Client
  readonly #call
  readonly #responses: AsyncIterator<WatchResponse[]>

  constructor(address: string) {
    this.#address = address
    this.#client = new Client(address, credentials.createInsecure(), { 'grpc.max_receive_message_length': -1 })
    this.#call = this.#client.makeBidiStreamRequest(
      '/etcdserverpb.Watch/Watch',
      (request: object) => Buffer.from(WatchRequest.encode(WatchRequest.fromJSON(request)).finish()),
      (bytes) => WatchResponse.decode(bytes),
    )
    this.#responses = on(this.#call, 'data')
  }

  /** Sends a KV request through the JSON API, and returns the revision in the response header. */
  async write(path: string, request: object): Promise<number> {
    const response = await fetch(`http://${this.#address}/v3/kv/${path}`, {
      method: 'POST',
      body: JSON.stringify(request),
    })
    if (!response.ok) throw new Error(await response.text())
    return Number(((await response.json()) as { header: { revision: string } }).header.revision)
  }

  send(request: object): void {
    this.#call.write(request)
  }

  halfClose(): void {
    this.#call.end()
  }

  async next(): Promise<WatchResponse> {
    return (await this.#responses.next()).value[0]
  }

  /** Creates a watch, and returns a text summary of the server's response. */
  async create(request: object): Promise<string> {
    this.send({ create_request: request })
    return statusOf(await this.next())
  }

  /**
   * Returns the next `count` events as strings. The list does not show how the events were grouped into responses,
   * because etcd and Decree may group them differently.
   */
  async events(count: number): Promise<readonly string[]> {
    const events: string[] = []
    while (events.length < count) {
      const response = await this.next()
      if (response.events.length === 0) return [...events, statusOf(response)]
      for (const { type, kv, prevKv } of response.events) events.push(`${type} ${entryOf(kv)} was ${entryOf(prevKv)}`)
    }
    return events
  }

  [Symbol.dispose](): void {
    // Cancelling the call emits an error event. Handle it by closing the client.
    this.#call.on('error', () => this.#client.close())
    this.#call.cancel()
  }
}

function statusOf({ watchId, created, canceled, compactRevision, cancelReason }: WatchResponse): string {
  return JSON.stringify({ id: Number(watchId), created, canceled, compacted: compactRevision > 0n, cancelReason })
}

function entryOf(entry: KeyValue | undefined): string {
  if (entry === undefined) return 'nothing'
  const { key, value, version, createRevision, modRevision } = entry
  return `${key}=${value.subarray(0, 8)} version ${version}${createRevision === modRevision ? ' new' : ''}`
}

const SCENARIOS: Readonly<Record<string, (session: Session) => Promise<unknown>>> = {
  async 'past events with previous values'(session) {
    const first = await session.write('put', putOf('past/a', '1'))
    await session.write('put', putOf('past/a', '2'))
    await session.write('txn', { success: ['past/c', 'past/b'].map((key) => ({ request_put: putOf(key, '3') })) })
    await session.write('deleterange', prefix('past'))
    await session.write('put', putOf('past/a', '4'))
    return [await session.create({ ...prefix('past'), start_revision: first, prev_kv: true }), await session.events(8)]
  },

  async 'concurrent writes to one key'(session) {
    await session.create({ key: base64('hot'), prev_kv: true })
    await Promise.all(Array.from({ length: 50 }, () => session.write('put', putOf('hot', 'x'))))
    return session.events(50)
  },

  async 'filters, and a client that has half-closed the stream'(session) {
    await session.create({ key: base64('filtered'), filters: ['NOPUT'] })
    session.halfClose()
    await session.write('put', putOf('filtered', '1'))
    await session.write('put', putOf('filtered-not', '1'))
    await session.write('deleterange', { key: base64('filtered') })
    return session.events(1)
  },

  async 'ids, invalid watches and cancellation'(session) {
    const key = base64('k')
    const created = []
    for (const request of [{ key, watch_id: 1 }, { key, watch_id: 1 }, { key, range_end: key }, { key }, { key }, {}]) {
      created.push(await session.create(request))
    }
    for (const id of [99, 1]) session.send({ cancel_request: { watch_id: id } })
    return [created, statusOf(await session.next())]
  },

  async 'a watch on a very long key alongside another watch'(session) {
    const created = [
      await session.create({ key: base64('near') }),
      await session.create({ key: base64('é'.repeat(600)) }),
    ]
    await session.write('put', putOf('near', '1'))
    return [created, await session.events(1)]
  },

  async 'a watch from a future revision'(session) {
    const revision = await session.write('put', putOf('future', '1'))
    await session.create({ key: base64('future'), start_revision: revision + 2 })
    for (const value of ['2', '3']) await session.write('put', putOf('future', value))
    return session.events(1)
  },

  async 'progress requests on an idle watch'(session) {
    await session.create({ key: base64('quiet') })
    const revision = await session.write('put', putOf('loud', '1'))
    await waitFor('progress', async () => {
      session.send({ progress_request: {} })
      return (await session.next()).header?.revision === BigInt(revision)
    })
    session.send({ progress_request: {} })
    return statusOf(await session.next())
  },

  async 'fragments of a large revision'(session) {
    for (const key of ['a', 'b', 'c']) await session.write('put', putOf(`large/${key}`, 'x'.repeat(1_200_000)))
    await session.create({ ...prefix('large'), prev_kv: true, fragment: true })
    await session.write('deleterange', prefix('large'))
    const responses = [await session.next(), await session.next(), await session.next()]
    return responses.map(({ events, fragment }) => [events.length, fragment])
  },
}

test.each(Object.entries(SCENARIOS))('behaves like etcd: %s', async (_, scenario) => {
  using expected = new Session(etcd.addresses[0]!)
  using actual = new Session(decree.addresses[0]!)
  expect(await scenario(actual)).toEqual(await scenario(expected))
})

test('a client that reads slowly receives every event', async () => {
  using session = new Session(decree.addresses[1]!)
  const first = await session.write('put', putOf('slow', ''))
  for (let count = 0; count < 12; count += 1) await session.write('put', putOf('slow', 'x'.repeat(1_000_000)))
  await session.create({ key: base64('slow'), start_revision: first, prev_kv: true })
  const versions = (await session.events(13)).map((event) => Number(/version (\d+)/.exec(event)?.[1]))
  expect(versions).toEqual(Array.from({ length: 13 }, (_, index) => index + 1))
})

test('after a restart, old revisions are readable, and only a watch that has missed events is cancelled', async () => {
  const node = decree.nodes.addresses[2]!
  const address = decree.addresses[2]!
  let start: number
  let latest: number
  {
    using session = new Session(address)
    start = await session.write('put', putOf('restart/a', '1'))
    latest = await session.write('put', putOf('restart/a', '2'))
    await session.write('range', prefix('restart'))
  }
  const { applied } = await nodeStatus(node, false)
  await waitFor('the writes to be durable', async () => (await nodeStatus(node, false)).complete >= applied)
  await decree.nodes.kill(node)
  decree.nodes.start(node)
  await waitFor('the node', async () => (await fetch(`http://${address}/health`)).ok)
  const page = JSON.stringify({ ...prefix('restart'), revision: start, limit: 1 })
  const read = await fetch(`http://${address}/v3/kv/range`, { method: 'POST', body: page })
  expect(await read.json()).toMatchObject({ kvs: [putOf('restart/a', '1')], count: '1' })
  using session = new Session(address)
  await session.create({ ...prefix('restart'), start_revision: start })
  const { canceled, compactRevision, events } = await session.next()
  expect({ canceled, isLater: compactRevision > start, events }).toEqual({ canceled: true, isLater: true, events: [] })

  // The server must also close the HTTP stream, because that is the only way Patroni notices a cancelled watch. Patroni
  // then rereads the keys and starts a new watch from the revision of that read.
  const body = JSON.stringify({ create_request: { ...prefix('restart'), start_revision: start } })
  const stream = await fetch(`http://${address}/v3/watch`, { method: 'POST', body })
  expect(await stream.text()).toContain('compact_revision')
  await session.create({ key: base64('restart/a'), start_revision: latest })
  expect(await session.events(1)).toEqual(['0 restart/a=2 version 2 was nothing'])

  await session.create({ key: base64('restart/b'), start_revision: start })
  await session.write('put', putOf('restart/b', '1'))
  expect(await session.events(1)).toEqual(['0 restart/b=1 version 1 new was nothing'])
})
