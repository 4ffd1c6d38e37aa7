import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import type { KeyChange } from '../../proto/gen/decree/v1/store.ts'
import type { Database } from '../database.ts'
import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import { failure } from '../testing/connections.ts'
import { encodeValue } from '../value.ts'
import type { WatchBatch, WatchOptions } from './options.ts'
import { UNPACKED_CHANGES_MAX } from './packed-change.ts'
import { BatchAssembler } from './parts.ts'
import { changed, FakeNodes } from './testing/fake-nodes.ts'

const open: Database[] = []

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
})

afterEach(async () => {
  for (const db of open.splice(0)) await db.close()
  vi.useRealTimers()
})

/** Runs all pending work that does not depend on a timer. */
async function settle(): Promise<void> {
  for (let turns = 0; turns < 5; turns += 1) await new Promise((resolve) => setImmediate(resolve))
}

/** Advances the clock until the library has failed over to another node. */
async function reconnect(): Promise<void> {
  await vi.advanceTimersByTimeAsync(LIMITS.retryFirstMs)
  await settle()
}

async function nodesAt(...addresses: readonly string[]): Promise<FakeNodes> {
  const nodes = new FakeNodes(...addresses)
  open.push(nodes.db)
  await settle()
  return nodes
}

/**
 * Reads a watch in the background, and adds each batch to `seen` as a string. For example, `6 k=v` means that revision
 * 6 set `k` to `v`.
 */
function collect(watch: AsyncIterable<WatchBatch>) {
  const seen: string[] = []
  const ended = (async () => {
    for await (const batch of watch) seen.push(formatBatch(batch))
  })()
  ended.catch(() => {})
  return { seen, ended }
}

function formatBatch({ revision, changes, merged, reset, first, last }: WatchBatch): string {
  const marks = Object.entries({ merged, reset, first, last }).flatMap(([name, isSet]) => (isSet ? [name] : []))
  return [revision, ...changes.map(({ key, value }) => `${key}=${value}`), ...marks].join(' ')
}

/** Starts a watch against a single node. */
async function watching(prefix: string, options?: WatchOptions) {
  const nodes = await nodesAt('a:1')
  const collected = collect(nodes.db.watch(prefix, options))
  await settle()
  return { nodes, ...collected }
}

describe('a watch', () => {
  test('starts at the revision that is current when watch is called, ahead of later calls', async () => {
    const nodes = await nodesAt('a:1')
    const watch = nodes.db.watch('k')
    nodes.db.get('k').catch(() => {})
    await settle()
    const texts = nodes.frames.flatMap(({ requests }) =>
      requests.map(({ kind }) => (kind?.$case === 'program' ? kind.value.text : kind?.$case)),
    )
    expect(texts.slice(1)).toEqual(['', 'get $key;'])
    expect(nodes.call.begun).toEqual(['k>5'])
    nodes.call.send('k', 6, [changed('k', 'v', 6)])
    const { seen } = collect(watch)
    await settle()
    expect(seen).toEqual(['6 k=v'])
  })

  test('delivers keys, values, versions and revisions in a JSON-serializable form', async () => {
    const nodes = await nodesAt('a:1')
    const iterator = nodes.db.watch('k', { after: 3n })[Symbol.asyncIterator]()
    await settle()
    nodes.call.send('k', 9, [changed('k1', 'v', 8, 2), changed('k2', null, 9)])
    const { value } = await iterator.next()
    expect(value).toEqual({
      revision: 9n,
      position: '9',
      changes: [
        { key: 'k1', value: 'v', version: 2n, revision: 8n },
        { key: 'k2', value: null, version: 0n, revision: 9n },
      ],
      merged: false,
      reset: false,
    })
    expect(JSON.parse(JSON.stringify(value))).toMatchObject({ revision: 9, changes: [{ version: 2 }, { value: null }] })
  })

  test('delivers an empty batch only for a reset, or as the first batch if `after` is set', async () => {
    const nodes = await nodesAt('a:1')
    const all = collect(nodes.db.watch('a', { after: 0 }))
    const later = collect(nodes.db.watch('b'))
    await settle()
    expect(nodes.call.begun).toEqual(['a>0', 'b>5'])
    for (const revision of [7, 8]) for (const prefix of ['a', 'b']) nodes.call.send(prefix, revision, [])
    nodes.call.send('b', 9, [], { reset: true })
    await settle()
    expect([all.seen, later.seen]).toEqual([['7'], ['9 reset']])
  })

  test('skips the empty initial snapshot of a new cluster', async () => {
    const { nodes, seen } = await watching('')
    nodes.call.send('', 0, [], { reset: true })
    nodes.call.send('', 1, [changed('a', '1', 1)])
    await settle()
    expect(seen).toEqual(['1 a=1'])
  })

  test('gets its own copy of changes that the server sends to several watches', async () => {
    const nodes = await nodesAt('a:1')
    const batches: WatchBatch[] = []
    for (const _ of [1, 2]) {
      const follow = async () => {
        for await (const batch of nodes.db.watch('a', { after: 5 })) batches.push(batch)
      }
      follow().catch(() => {})
    }
    await settle()
    const [first, second] = nodes.call.requests.flatMap(({ begin }) => begin.map(({ id }) => id))
    nodes.call.send('a', 6, [changed('a', '1', 6)], { watch: first ?? 0, also: [second ?? 0] })
    await settle()
    expect(batches).toHaveLength(2)
    expect(batches[0]).toEqual(batches[1])
    expect(batches[0]?.changes[0]).not.toBe(batches[1]?.changes[0])
  })

  test('reassembles a multi-part batch, keeping the latest state of each key', async () => {
    const { nodes, seen } = await watching('', { after: 2 })
    nodes.call.send('', 0, [changed('lost', '1', 3)], { more: true, merged: true })
    nodes.call.send('', 0, [changed('a', '1', 3), changed('b', '1', 3)], { more: true, merged: true, again: true })
    nodes.call.send('', 0, [changed('c', '1', 4)], { more: true, merged: true })
    await settle()
    expect(seen).toEqual([])
    nodes.call.send('', 8, [changed('a', '2', 7), changed('c', null, 8)], { merged: true })
    nodes.call.send('', 9, [changed('d', '1', 9)])
    await settle()
    expect(seen).toEqual(['8 b=1 a=2 c=null merged', '9 d=1'])
  })

  test('omits deleted keys from a reset batch', async () => {
    const { nodes, seen } = await watching('', { after: 2 })
    nodes.call.send('', 0, [changed('a', '1', 3), changed('b', '1', 3)], { more: true, reset: true })
    nodes.call.send('', 8, [changed('a', null, 7), changed('z', null, 7)], { reset: true })
    await settle()
    expect(seen).toEqual(['8 b=1 reset'])
  })

  test('rejects invalid arguments on the first `next` call of each iterator', async () => {
    const { db } = await nodesAt('a:1')
    const rejection = async (prefix: unknown, options?: unknown) => {
      const watch = db.watch(prefix as string, options as WatchOptions)
      const errors = [await failure(collect(watch).ended), await failure(collect(watch).ended)]
      expect(errors.map(({ code }) => code)).toEqual(['invalid_argument', 'invalid_argument'])
      return errors[0]?.message
    }
    expect(await rejection(7)).toBe('the prefix must be a string')
    expect(await rejection('\ud800')).toBe('the prefix is a string with a lone surrogate')
    expect(await rejection('é'.repeat(513))).toBe('the prefix has 1026 bytes, but keys have at most 1024')
    expect(await rejection('a\0')).toBe('the prefix contains U+0000, which is not allowed in keys')
    expect(await rejection('', 7)).toBe('the options must be an object, not a number')
    expect(await rejection('', { signal: 7 })).toBe('signal is a number; it must be an AbortSignal')
    for (const after of [-1, 1.5, Number.NaN, 2n ** 60n, '', '7@', null]) {
      expect(await rejection('', { after })).toBe(
        `after is ${after}; it must be a revision, a batch's position, or 0 to start with all entries`,
      )
    }
  })
})

describe('iterating', () => {
  test('`break` cancels the watch on the server, and cancelling the last watch closes the stream', async () => {
    const nodes = await nodesAt('a:1')
    const first = async (prefix: string) => {
      for await (const batch of nodes.db.watch(prefix, { after: 1 })) return formatBatch(batch)
      return undefined
    }
    const a = first('a')
    const b = first('b')
    await settle()
    expect(nodes.call.requests.length).toBe(1)
    nodes.call.send('a', 6, [changed('a', '1', 6)])
    expect(await a).toBe('6 a=1')
    await settle()
    expect([nodes.call.ended, nodes.call.isOver]).toEqual([['a'], false])
    nodes.call.send('a', 7, [changed('a', '2', 7)])
    nodes.call.send('b', 7, [changed('b', '1', 7)])
    expect(await b).toBe('7 b=1')
    await settle()
    expect([nodes.calls.length, nodes.call.isOver]).toEqual([1, true])
  })

  test('every additional iterator starts at the same revision as the first', async () => {
    const nodes = await nodesAt('a:1')
    const watch = nodes.db.watch('k')
    const one = collect(watch)
    const two = collect(watch)
    await settle()
    nodes.revision = 9
    const three = collect(watch)
    await settle()
    expect(nodes.call.begun).toEqual(['k>5', 'k>5', 'k>5'])
    const { begin = [] } = nodes.call.requests[0] ?? {}
    expect(new Set(begin.map(({ id }) => id)).size).toBe(begin.length)
    nodes.call.send('k', 6, [changed('k', '1', 6)])
    await settle()
    expect([one.seen, two.seen, three.seen]).toEqual([[], [], ['6 k=1']])
  })

  test('several `next` calls can be pending, and `return` resolves them as done', async () => {
    const nodes = await nodesAt('a:1')
    const iterator = nodes.db.watch('k', { after: 1 })[Symbol.asyncIterator]()
    const steps = [1, 2, 3, 4].map(() => iterator.next())
    await settle()
    for (const revision of [6, 7]) nodes.call.send('k', revision, [changed('k', '1', revision)])
    expect(await iterator.return?.()).toEqual({ done: true, value: undefined })
    const taken = await Promise.all(steps)
    expect(taken.map(({ done, value }) => (done ? 'end' : value.revision))).toEqual([6n, 7n, 'end', 'end'])
    expect((await iterator.next()).done).toBe(true)
  })

  test('a signal fails the watch with `cancelled` at any stage', async () => {
    const nodes = await nodesAt('a:1')
    const controller = new AbortController()
    const { signal } = controller
    const { ended } = collect(nodes.db.watch('k', { after: 1, signal }))
    nodes.hasLeader = false
    const starting = collect(nodes.db.watch('k', { signal }))
    const iterator = nodes.db.watch('k', { after: 1, signal })[Symbol.asyncIterator]()
    await settle()
    controller.abort('enough')
    for (const end of [ended, starting.ended, iterator.next(), collect(nodes.db.watch('k', { signal })).ended]) {
      expect(await failure(end)).toMatchObject({ code: 'cancelled', cause: 'enough', outcome: 'none' })
    }
    expect((await iterator.next()).done).toBe(true)
    await settle()
    expect(nodes.call.isOver).toBe(true)
  })

  test('closing the connection fails the watch with `closed`', async () => {
    const nodes = await nodesAt('a:1')
    const { ended } = collect(nodes.db.watch('k', { after: 1 }))
    await settle()
    await nodes.db.close()
    expect(await failure(ended)).toMatchObject({ code: 'closed' })
    expect(nodes.call.isOver).toBe(true)
    for (const options of [{}, { after: 1 }]) {
      expect(await failure(collect(nodes.db.watch('k', options)).ended)).toMatchObject({ code: 'closed' })
    }
    expect(nodes.calls.length).toBe(1)
  })

  test('the number of watches per connection is limited', async () => {
    const { db } = await nodesAt('a:1')
    const watches = Array.from({ length: LIMITS.watchesMax }, () => db.watch('k', { after: 1 }))
    const rejected = db.watch('k', { after: 1 })
    expect(await failure(collect(rejected).ended)).toMatchObject({ code: 'limit_exceeded' })
    await watches[0]?.[Symbol.asyncIterator]().return?.()
    const { seen, ended } = collect(db.watch('k', { after: 1 }))
    await db.close()
    expect(await failure(ended)).toMatchObject({ code: 'closed' })
    expect(seen).toEqual([])
  })

  test('a watch is cancelled when its iterator is garbage-collected', async () => {
    setFlagsFromString('--expose-gc')
    const collectGarbage = runInNewContext('gc') as () => void
    const nodes = await nodesAt('a:1')
    const held = collect(nodes.db.watch('held', { after: 1 }))
    const drop = () => {
      nodes.db.watch('never', { after: 1 })
      const iterator = nodes.db.watch('once', { after: 1 })[Symbol.asyncIterator]()
      return iterator.next().then(() => {})
    }
    const once = drop()
    await settle()
    nodes.call.send('once', 6, [changed('once', '1', 6)])
    await once
    await vi.waitFor(
      async () => {
        collectGarbage()
        await settle()
        expect(new Set(nodes.call.ended)).toEqual(new Set(['never', 'once']))
      },
      { timeout: 5_000, interval: 1 },
    )
    nodes.call.send('held', 6, [changed('held', '1', 6)])
    await settle()
    expect(held.seen).toEqual(['6 held=1'])
  })
})

/**
 * Creates `count` watches on `k` that share one server-side watch, whose id is 1. On return, they have all read up to
 * revision 6.
 */
async function createSharedWatches(count: number) {
  const nodes = await nodesAt('a:1')
  const iterators = Array.from({ length: count }, () => nodes.db.watch('k', { after: 5 })[Symbol.asyncIterator]())
  await settle()
  const also = Array.from({ length: count - 1 }, (_, n) => n + 2)
  nodes.call.send('k', 6, [changed('k', 'v', 6)], { watch: 1, also })
  for (const iterator of iterators) await iterator.next()
  await settle()
  const send = (revision: number, changes: readonly KeyChange[]) =>
    nodes.call.send('k', revision, changes, { watch: 1 })
  const take = async (n: number): Promise<WatchBatch> => (await iterators[n]!.next()).value
  return { nodes, iterators, send, take }
}

describe('a slow reader', () => {
  /** Starts a watch without reading from it. */
  async function unread() {
    const nodes = await nodesAt('a:1')
    const iterator = nodes.db.watch('k', { after: 1 })[Symbol.asyncIterator]()
    const other = collect(nodes.db.watch('other', { after: 1 }))
    await settle()
    return { nodes, iterator, other }
  }

  test('has a bounded buffer, and catches up from the server after draining it', async () => {
    const { nodes, iterator } = await unread()
    const value = 'v'.repeat(LIMITS.watchBytesMax / 10)
    for (let revision = 10; revision < 30; revision += 1)
      nodes.call.send('k', revision, [changed('k', value, revision)])
    await settle()
    expect(nodes.call.ended).toEqual(['k'])
    for (let revision = 10; revision < 20; revision += 1) {
      expect((await iterator.next()).value.revision).toBe(BigInt(revision))
    }
    await settle()
    expect(nodes.call.begun).toEqual(['k>1', 'other>1'])
    const next = iterator.next()
    await settle()
    expect(nodes.call.begun).toEqual(['k>1', 'other>1', 'k>19'])
    nodes.call.send('k', 4_000, [changed('k', 'v', 3_999)], { merged: true })
    expect(formatBatch((await next).value)).toBe('4000 k=v merged')
  })

  /** Creates two watches on `k` that share the server-side watch with id 1, and returns the first. */
  async function sharing() {
    const { nodes, iterators } = await createSharedWatches(2)
    return { nodes, iterator: iterators[0]! }
  }

  test('keeps only its own values in memory, not the responses that they came in', async () => {
    const { nodes } = await unread()
    const response = Buffer.concat([encodeValue('v', 'value'), Buffer.alloc(100_000)])
    const added = vi.spyOn(BatchAssembler.prototype, 'add')
    nodes.call.send('k', 10, [{ ...changed('k', null, 10), value: response.subarray(0, 3) }])
    await settle()
    expect(added.mock.lastCall?.[0].changes[0]?.value?.buffer.byteLength).toBe(3)
    added.mockRestore()
  })

  /** Sends `count` transactions, starting at revision 10, that alternately write `k0` and `k1`. */
  function burst({ call }: FakeNodes, count: number): void {
    for (let revision = 10; revision < 10 + count; revision += 1) {
      call.send('k', revision, [changed(`k${revision % 2}`, `${revision}`, revision)], { watch: 1 })
    }
  }

  test.each([
    ['a long burst that it reads promptly', 5 * LIMITS.watchBatchesMax, LIMITS.watchLagMs - 1, sharing],
    ['a short burst that it reads late', LIMITS.watchBatchesMax - 1, 10 * LIMITS.watchLagMs, sharing],
    [
      'a long burst that it reads late, if it is the only reader',
      5 * LIMITS.watchBatchesMax,
      10 * LIMITS.watchLagMs,
      unread,
    ],
  ])('gets every transaction separately in %s', async (_, count, delayMs, begin) => {
    const { nodes, iterator } = await begin()
    burst(nodes, count)
    await vi.advanceTimersByTimeAsync(delayMs)
    for (let revision = 10; revision < 10 + count; revision += 1) {
      expect(formatBatch((await iterator.next()).value)).toBe(`${revision} k${revision % 2}=${revision}`)
    }
  })

  test('gets a long, overdue backlog as one merged batch if it shares its subscription', async () => {
    const { nodes, iterator } = await sharing()
    burst(nodes, LIMITS.watchBatchesMax)
    nodes.call.send('k', 2_000, [changed('k0', null, 2_000)], { watch: 1 })
    await vi.advanceTimersByTimeAsync(LIMITS.watchLagMs)
    expect(formatBatch((await iterator.next()).value)).toBe('2000 k1=1009 k0=null merged')
    nodes.call.send('k', 2_001, [changed('k0', 'v', 2_001)], { watch: 1 })
    expect(formatBatch((await iterator.next()).value)).toBe('2001 k0=v')
  })

  test('gets the same position in a merged batch as a prompt reader gets for that revision', async () => {
    const { nodes, send, take } = await createSharedWatches(2)
    nodes.call.progress(0, 'c0ffee')
    let unmerged: WatchBatch | undefined
    for (let revision = 10; revision < 10 + LIMITS.watchBatchesMax; revision += 1) {
      send(revision, [changed('k', 'v', revision)])
      unmerged = await take(0)
    }
    expect(unmerged).toMatchObject({ merged: false, position: expect.stringContaining('@c0ffee') })
    await vi.advanceTimersByTimeAsync(LIMITS.watchLagMs)
    expect(await take(1)).toMatchObject({ merged: true, revision: unmerged?.revision, position: unmerged?.position })
  })

  test('gets a reset if its merged backlog contains one', async () => {
    const { nodes, iterator } = await sharing()
    burst(nodes, LIMITS.watchBatchesMax)
    nodes.call.send('k', 5, [changed('k2', 'a', 4), changed('k3', 'b', 5)], { reset: true, watch: 1 })
    nodes.call.send('k', 6, [changed('k2', null, 6), changed('k4', 'c', 6)], { watch: 1 })
    await vi.advanceTimersByTimeAsync(LIMITS.watchLagMs)
    expect(formatBatch((await iterator.next()).value)).toBe('6 k3=b k4=c reset')
  })

  test('buffers at most 4 MiB, including the parts of an incomplete batch', async () => {
    const { nodes, iterator } = await unread()
    const large = 'v'.repeat(1024 * 1024)
    nodes.call.send('k', 6, [changed('k', large, 6)])
    for (const key of ['k1', 'k2', 'k3', 'k4'])
      nodes.call.send('k', 0, [changed(key, large, 7)], { more: true, reset: true })
    await settle()
    expect(nodes.call.ended).toEqual(['k'])
    expect((await iterator.next()).value.revision).toBe(6n)
    // The 4 MiB limit does not apply to a batch that a reader is already waiting for.
    const next = iterator.next()
    await settle()
    expect(nodes.call.begun.at(-1)).toBe('k>6')
    const keys = Array.from({ length: 9 }, (_, index) => `k${index}`)
    keys.forEach((key, index) => {
      nodes.call.send('k', 7, [changed(key, large, 7)], { more: index < 8 })
    })
    expect((await next).value).toMatchObject({ changes: { length: 9 }, reset: false })
  })
})

describe('watches of the same prefix', () => {
  test('share one server-side watch from their first common batch until the last of them stops', async () => {
    const { nodes, iterators, send, take } = await createSharedWatches(3)
    expect(nodes.call.requests.flatMap(({ end }) => end)).toEqual([2, 3])
    await iterators[0]?.return?.()
    send(7, [changed('k', 'w', 7)])
    expect([formatBatch(await take(1)), formatBatch(await take(2))]).toEqual(['7 k=w', '7 k=w'])
    nodes.call.end()
    await reconnect()
    expect(nodes.call.begun).toEqual(['k>7'])
    for (const iterator of iterators) await iterator.return?.()
    expect(nodes.call.isOver).toBe(true)
  })

  test('each get a value that they can modify', async () => {
    const { send, take } = await createSharedWatches(2)
    const create = () => ({ rows: [{ n: 1 }], bytes: Uint8Array.of(1), ['__proto__']: { n: 1 } })
    send(7, [{ ...changed('k', null, 7), value: encodeValue(create(), 'value') }])
    const value = (await take(0)).changes[0]?.value as ReturnType<typeof create>
    expect(Object.entries(value).toSorted()).toEqual(Object.entries(create()).toSorted())
    value.rows[0]!.n = 2
    value.bytes[0] = 2
    Object.getOwnPropertyDescriptor(value, '__proto__')!.value.n = 2
    const other = (await take(1)).changes[0]?.value as object
    expect(Object.entries(other).toSorted()).toEqual(Object.entries(create()).toSorted())
  })

  test('share the work of merging, even if they lag at different revisions', async () => {
    const { send, take } = await createSharedWatches(10)
    let revision = 6
    const write = () => {
      for (let n = 0; n < 2 * LIMITS.watchBatchesMax; n += 1) send(++revision, [changed('k', `${revision}`, revision)])
    }
    write()
    for (let n = 0; n < 10; n += 1) for (let steps = 0; steps < n; steps += 1) await take(n)
    for (const round of [1, 2]) {
      await vi.advanceTimersByTimeAsync(LIMITS.watchLagMs)
      const last = revision
      const added = vi.spyOn(BatchAssembler.prototype, 'add')
      for (let n = 0; n < 10; n += 1) {
        expect(formatBatch(await take(n))).toBe(`${last} k=${last} merged`)
        if (n === 0) write()
      }
      // By the second round, all readers have the same backlog, so the client should merge it only once. Half of the
      // calls to `BatchAssembler.add` come from that merge, and the rest come from the `write()` above.
      if (round === 2) expect(added).toHaveBeenCalledTimes(4 * LIMITS.watchBatchesMax)
      added.mockRestore()
    }
  })

  test('are not held up by a stalled watch, which later resumes separately', async () => {
    const { nodes, send, take } = await createSharedWatches(2)
    const value = 'v'.repeat(LIMITS.watchBytesMax / 4)
    for (let revision = 7; revision < 20; revision += 1) {
      send(revision, [changed('k', value, revision)])
      expect((await take(0)).revision).toBe(BigInt(revision))
    }
    for (let revision = 7; revision <= 11; revision += 1) expect((await take(1)).revision).toBe(BigInt(revision))
    const next = take(1)
    await settle()
    expect(nodes.call.begun).toEqual(['k>5', 'k>5', 'k>11'])
    nodes.call.send('k', 19, [changed('k', 'w', 19)], { merged: true })
    expect(formatBatch(await next)).toBe('19 k=w merged')
  })

  test('get large batches in different turns of the event loop', async () => {
    const { iterators, send } = await createSharedWatches(10)
    let received = 0
    const all = iterators.map((iterator) => iterator.next().then(() => (received += 1)))
    send(7, [changed('k', 'v'.repeat(1_000_000), 7)])
    await new Promise((resolve) => setImmediate(resolve))
    expect(received).toBeLessThan(5)
    await Promise.all(all)
  })
})

describe('the node that serves the watches', () => {
  test('is a random follower', async () => {
    const used = new Set<string>()
    for (let times = 0; times < 60; times += 1) {
      const nodes = await nodesAt('leader:1', 'b:1', 'c:1')
      collect(nodes.db.watch('k'))
      await settle()
      used.add(nodes.call.address)
    }
    expect([...used].sort()).toEqual(['b:1', 'c:1'])
  })

  test('is replaced when the stream closes, and each watch resumes after its last complete batch', async () => {
    const nodes = await nodesAt('a:1', 'b:1')
    const a = collect(nodes.db.watch('a', { after: 1 }))
    const b = collect(nodes.db.watch('b', { after: 2 }))
    await settle()
    const before = nodes.call
    before.send('a', 6, [changed('a', '1', 6)])
    before.send('b', 0, [changed('b0', '1', 6)], { more: true, reset: true })
    before.end()
    await reconnect()
    expect(nodes.call.address).not.toBe(before.address)
    expect(nodes.call.begun).toEqual(['a>6', 'b>2'])
    nodes.call.send('a', 6, [])
    nodes.call.send('b', 9, [changed('b', '1', 7)], { merged: true })
    await settle()
    expect([a.seen, b.seen]).toEqual([['6 a=1'], ['9 b=1 merged']])
  })

  test('receives the cluster id of the resume revision, even after an interrupted reset from another cluster', async () => {
    const { nodes } = await watching('k', { after: 1 })
    nodes.call.progress(0, 'lost')
    nodes.call.send('k', 6, [changed('k', '1', 6)])
    nodes.call.end()
    await reconnect()
    nodes.call.progress(0, 'restored')
    nodes.call.send('k', 0, [changed('k', '0', 2)], { more: true, reset: true })
    nodes.call.end()
    await reconnect()
    expect(nodes.call.requests).toMatchObject([{ begin: [{ after: 6, cluster: 'lost' }] }])
  })

  test('advances idle watches, but not those waiting for their first batch or for the rest of a batch', async () => {
    const nodes = await nodesAt('a:1')
    for (const prefix of ['idle', 'busy', 'new', 'done']) collect(nodes.db.watch(prefix, { after: 1 }))
    await settle()
    for (const prefix of ['idle', 'busy', 'done']) nodes.call.send(prefix, 5, [])
    nodes.call.progress(20)
    nodes.call.send('busy', 0, [changed('busy', '1', 21)], { more: true })
    nodes.call.send('done', 0, [changed('done', '1', 21)], { more: true })
    nodes.call.progress(30)
    nodes.call.send('done', 25, [changed('done', '2', 25)])
    nodes.call.end()
    await reconnect()
    expect(nodes.call.begun).toEqual(['idle>30', 'busy>20', 'new>1', 'done>25'])
  })

  test('is replaced if it goes silent behind a proxy, even if other calls keep the connection busy', async () => {
    const { nodes } = await watching('k')
    nodes.call.send('k', 5, [])
    nodes.proxiedBytes = 0
    for (let seconds = 0; seconds < 10; seconds += 1) {
      await vi.advanceTimersByTimeAsync(1_000)
      nodes.proxiedBytes += LIMITS.watchPartBytes
    }
    expect(nodes.calls.map(({ isOver }) => isOver)).toEqual([false])
    for (let seconds = 0; seconds < 4; seconds += 1) {
      await vi.advanceTimersByTimeAsync(1_000)
      nodes.arrivedBytes += LIMITS.watchPartBytes
    }
    expect(nodes.calls.map(({ isOver }) => isOver)).toEqual([true, false])
  })

  test('is kept while a large response saturates a slow connection through a proxy', async () => {
    const { nodes } = await watching('k')
    nodes.call.send('k', 5, [])
    nodes.proxiedBytes = 0
    for (let elapsedMs = 0; elapsedMs < 20_000; elapsedMs += 250) {
      nodes.arrivedBytes += 250 * LIMITS.slowBytesPerMs
      await vi.advanceTimersByTimeAsync(250)
    }
    expect(nodes.calls.map(({ isOver }) => isOver)).toEqual([false])
  })

  test('is replaced when nothing has arrived for three seconds', async () => {
    const { nodes, seen } = await watching('k')
    nodes.call.send('k', 5, [])
    for (let seconds = 0; seconds < 10; seconds += 1) {
      await vi.advanceTimersByTimeAsync(1_000)
      nodes.call.progress(7)
    }
    // Simulate a large response that arrives slowly, which must count as activity.
    for (let seconds = 0; seconds < 10; seconds += 1) {
      await vi.advanceTimersByTimeAsync(1_000)
      nodes.arrivedBytes += LIMITS.watchPartBytes
    }
    expect(nodes.calls.length).toBe(1)
    const [silent] = nodes.calls
    await vi.advanceTimersByTimeAsync(2_900)
    expect(silent?.isOver).toBe(false)
    // Ping responses do not count as activity.
    nodes.arrivedBytes += 20
    await vi.advanceTimersByTimeAsync(100 + LIMITS.watchLookMs + LIMITS.retryFirstMs)
    await settle()
    expect([silent?.isOver, nodes.calls.length, nodes.call.begun]).toEqual([true, 2, ['k>7']])
    nodes.call.send('k', 8, [changed('k', '1', 8)])
    await settle()
    expect(seen).toEqual(['8 k=1'])
  })

  test('is replaced repeatedly until a working node is found', async () => {
    const nodes = await nodesAt('a:1', 'b:1', 'c:1')
    const { seen } = collect(nodes.db.watch('k', { after: 1 }))
    await settle()
    for (let seconds = 0; seconds < 60; seconds += 1) {
      nodes.call.end()
      await vi.advanceTimersByTimeAsync(LIMITS.watchRetryLastMs)
      await settle()
    }
    expect(new Set(nodes.calls.slice(0, 3).map(({ address }) => address)).size).toBe(3)
    expect(nodes.calls.length).toBe(61)
    nodes.call.send('k', 8, [changed('k', '1', 8)])
    await settle()
    expect(seen).toEqual(['8 k=1'])
  })

  test('is replaced if it is incompatible', async () => {
    const nodes = await nodesAt('a:1', 'b:1')
    const { seen } = collect(nodes.db.watch('k', { after: 1 }))
    await settle()
    const older = nodes.call
    older.end('version_mismatch', true)
    await reconnect()
    expect(nodes.call.address).not.toBe(older.address)
    nodes.call.send('k', 6, [changed('k', '1', 6)])
    await settle()
    expect(seen).toEqual(['6 k=1'])
  })

  test('cannot be found if all nodes are incompatible, which fails the watch', async () => {
    const nodes = await nodesAt('a:1', 'b:1', 'c:1')
    const { ended } = collect(nodes.db.watch('k', { after: 1 }))
    await settle()
    for (const code of ['unreachable', 'version_mismatch'] as const) {
      for (let times = 0; times < 3; times += 1) {
        nodes.call.end(code, code === 'version_mismatch')
        await reconnect()
        await vi.advanceTimersByTimeAsync(LIMITS.watchRetryLastMs)
        await settle()
      }
    }
    const error = await failure(ended)
    expect(error.code).toBe('version_mismatch')
    expect(nodes.calls.length).toBe(6)
    // A new watch tries the servers again, since they may have been upgraded.
    collect(nodes.db.watch('k', { after: 1 }))
    await settle()
    expect(nodes.calls.length).toBe(7)
  })

  test('receives a large number of new watches in several requests', async () => {
    const nodes = await nodesAt('a:1')
    const prefixes = Array.from({ length: 1_000 }, (_, index) => `${index}`.padEnd(1_000, '.'))
    const watches = prefixes.map((prefix) => collect(nodes.db.watch(prefix, { after: 1 })))
    await settle()
    expect(nodes.call.requests.length).toBeGreaterThan(1)
    expect(nodes.call.begun).toEqual(prefixes.map((prefix) => `${prefix}>1`))
    await nodes.db.close()
    for (const { ended } of watches) expect(await failure(ended)).toBeInstanceOf(DecreeError)
  })
})

test('the packed changes of a large batch keep their values', async () => {
  const nodes = await nodesAt('a:1')
  const next = nodes.db.watch('k', { after: 0 })[Symbol.asyncIterator]().next()
  await settle()
  const many = Array.from({ length: UNPACKED_CHANGES_MAX }, (_, n) => changed(`k${n}`, '', 1))
  nodes.call.send('k', 6, many, { reset: true, more: true })
  nodes.call.send('k', 7, [changed('k0', null, 7), changed('k1', 'é€\0', 7, 3)], { reset: true })
  const { changes } = (await next).value
  expect(changes).toHaveLength(UNPACKED_CHANGES_MAX - 1)
  expect(changes.at(-1)).toEqual({ key: 'k1', value: 'é€\0', revision: 7n, version: 3n })
})

describe('a watch with progress', () => {
  test('reports the revision in empty batches, but not too often, and never before or inside a batch', async () => {
    const { nodes, seen } = await watching('k', { after: 5, parts: true, progress: true })
    const heartbeat = async (revision: number, afterMs = 900) => {
      await settle()
      await vi.advanceTimersByTimeAsync(afterMs)
      nodes.call.progress(revision)
      await settle()
    }
    await heartbeat(6)
    nodes.call.send('k', 6, [changed('k', 'a', 6)], { more: true })
    await heartbeat(7)
    nodes.call.send('k', 7, [])
    await heartbeat(8, 1)
    await heartbeat(9)
    await heartbeat(9)
    expect(seen).toEqual(['5 k=a first', '7 last', '9 first last', '9 first last'])
  })
})

describe('a watch in parts', () => {
  test('marks where batches begin and end, and reports only revisions from which it can resume', async () => {
    const { nodes, seen } = await watching('k', { after: 5, parts: true })
    nodes.call.send('k', 6, [changed('k1', 'a', 6), changed('k1', 'b', 7)], { merged: true, more: true })
    nodes.call.send('k', 7, [changed('k2', 'a', 1)], { reset: true, more: true, again: true })
    nodes.call.send('k', 8, [changed('k2', null, 8)], { reset: true, more: true })
    nodes.call.send('k', 8, [], { merged: true })
    nodes.call.send('k', 9, [changed('k3', 'a', 9)])
    await settle()
    expect(seen).toEqual(['5 k1=b merged first', '0 k2=a reset first', '0 k2=null', '8 last', '9 k3=a first last'])
  })

  test.each([false, true])('repeats an interrupted batch (reset: %s)', async (reset) => {
    const { nodes, seen } = await watching('k', { after: 5, parts: true })
    nodes.call.send('k', 7, [changed('k', 'a', 6)], { reset, more: true })
    nodes.call.progress(7)
    nodes.call.end()
    await reconnect()
    expect(nodes.call.begun).toEqual([reset ? 'k>0' : 'k>5'])
    nodes.call.send('k', 5, [], { reset })
    await settle()
    expect(seen.slice(1)).toEqual([reset ? '5 reset first last' : '5 first last'])
  })

  test('makes the server wait for a slow application, and buffers nothing more after an interruption', async () => {
    const nodes = await nodesAt('a:1')
    const watch = nodes.db.watch('k', { after: 0, parts: true })[Symbol.asyncIterator]()
    await settle()
    const fill = () => nodes.call.send('k', 6, [changed('k', 'x'.repeat(LIMITS.watchBytesMax), 6)], { more: true })
    fill()
    await watch.next()
    const next = watch.next()
    expect(nodes.call.requests.slice(1)).toMatchObject([{ pause: 1 }, { resume: 1 }])
    fill()
    await next
    fill()
    nodes.call.end()
    await reconnect()
    fill()
    expect(nodes.call.isOver).toBe(true)
    expect((await watch.next()).value.first).toBe(false)
    const repeated = watch.next()
    await settle()
    fill()
    expect((await repeated).value.first).toBe(true)
  })
})
