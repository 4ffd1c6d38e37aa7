import { expect, test } from 'vitest'
import { WatchResponse } from '../../proto/gen/decree/v1/store.ts'
import { RESTORE_REVISIONS } from '../../proto/util/revisions.ts'
import { trustedValue } from '../codec/encoded-value.ts'
import { encodeFullResult } from '../codec/result.ts'
import { TICK_MS } from '../shared/tick.ts'
import type { RunOutcome } from './live.ts'
import type { WatchOptions } from './options.ts'
import type { WatchStream } from './stream.ts'
import { TestNode } from './testing/fixture.ts'

/** A node whose runs the test answers. A query's id also serves as its token, after removing the digits. */
async function open(options: Partial<WatchOptions> = {}) {
  const node = await TestNode.open(options)
  const runs: { id: string; done(outcome: RunOutcome): void }[] = []
  const pass = (ms = 100) => {
    node.runPendingWork()
    for (let left = ms; left > 0; left -= TICK_MS) {
      node.wait(1)
      node.runPendingWork()
    }
    expect(node.watches.brokenLiveInvariant()).toBeUndefined()
  }
  const subscribe = (id = 'q') => {
    const client = { seen: [] as unknown[], unread: [] as (() => void)[], isClosed: false }
    const stream = node.watches.accept({
      write: (bytes, written) => {
        client.unread.push(written)
        for (const { result } of WatchResponse.decode(bytes).batches) {
          const kind = result?.kind
          if (kind?.$case === 'aborted') client.seen.push(trustedValue(kind.value.value!))
          if (kind?.$case === 'failed') client.seen.push(kind.value.code)
        }
      },
      reject: () => {
        client.isClosed = true
      },
    }) as WatchStream
    const run = (done: (outcome: RunOutcome) => void) => void runs.push({ id, done })
    node.watches.subscribe(stream, 1, { id, token: id.replace(/\d/g, ''), bytes: 0, run })
    pass(0)
    return Object.assign(client, { stream, leave: () => node.watches.end(stream) })
  }
  const answer = (value: string, keys = ['k'], run = runs.shift()!) => {
    const response = encodeFullResult({ type: 'aborted', value, reads: new Map() })
    run.done({ type: 'result', response, revision: 0, readSet: { keys, ranges: [], isVolatile: false } })
    pass()
  }
  const write = (...keys: string[]) => {
    node.write(Object.fromEntries(keys.map((key) => [key, 'v'])))
    pass()
  }
  return { node, runs, pass, subscribe, answer, write }
}

test('only a change to the latest read set causes a run, and an equal result is not sent', async () => {
  const { runs, subscribe, answer, write } = await open({ quietTicksMax: 1 })
  const { seen } = subscribe()
  answer('a')
  write('k')
  answer('a', ['\0hidden'])
  write('k')
  expect(runs).toEqual([])
  write('\0hidden')
  answer('b')
  expect(seen).toEqual(['a', 'b'])
})

test.each([
  [['x'], 0],
  [['k'], 1],
  [['x', 'y', 'z'], 1],
])('with a journal of two keys, changing %j during a run causes %i more', async (keys, count) => {
  const { runs, subscribe, answer, write } = await open({ journalKeysMax: 2 })
  subscribe()
  write(...keys)
  answer('a')
  expect(runs).toHaveLength(count)
})

test.each(['snapshot', 'restore'])('a %s repeats both clean and running queries', async (cause) => {
  const { node, runs, subscribe, answer } = await open()
  subscribe('clean')
  answer('a')
  subscribe('running')
  if (cause === 'restore') node.revision += 2 * RESTORE_REVISIONS
  node.merge([node.decree([{ other: 'v' }])], { isSnapshot: cause === 'snapshot' })
  answer('a')
  expect(runs.map(({ id }) => id)).toEqual(['clean', 'running'])
})

test('subscribers share runs, except those that began before they joined', async () => {
  const { runs, subscribe, answer } = await open()
  const clients = [subscribe(), subscribe(), subscribe()]
  answer('old')
  answer('new')
  expect([runs, ...clients.map(({ seen }) => seen)]).toEqual([[], ['old', 'new'], ['new'], ['new']])
})

test('runs are limited in number and frequency, and tokens take turns', async () => {
  const { runs, pass, subscribe, answer, write } = await open({ liveRunsMax: 1, liveIntervalMs: 1_000 })
  for (const id of ['a1', 'a2', 'a3', 'b1']) subscribe(id)
  for (const id of ['a1', 'a2', 'b1', 'a3']) {
    expect(runs).toMatchObject([{ id }])
    answer('a')
    write('k')
  }
  expect(runs).toEqual([])
  pass(200)
  expect(runs).toMatchObject([{ id: 'a1' }])
})

test('a token with slow runs does not take the places of a token with fast ones', async () => {
  const { runs, subscribe, answer } = await open({ liveRunsMax: 4 })
  for (const token of 'ab') for (let n = 1; n <= 6; n += 1) subscribe(`${token}${n}`)
  answer('value')
  for (const id of ['b1', 'b2', 'b3', 'b4']) {
    expect(runs.map((run) => run.id)).toEqual(['a2', 'a3', 'a4', id])
    answer('value', ['k'], runs.pop())
  }
})

test("one token's blocked runs do not stop the queries of another", async () => {
  const { runs, pass, subscribe } = await open({ liveRunsMax: 1 })
  for (const id of ['a1', 'a2', 'b1', 'c1']) subscribe(id)
  pass(1_000)
  expect(runs).toMatchObject([{ id: 'a1' }, { id: 'b1' }])
})

test('a paused query runs although a shared one keeps filling its stream', async () => {
  const { node, runs, pass, subscribe, answer, write } = await open({ unreadBytesMax: 1 })
  const slow = subscribe('small')
  answer('a')
  write('k')
  node.watches.subscribe(slow.stream, 2, {
    id: 'hot',
    token: '',
    bytes: 0,
    run: (done) => runs.push({ id: 'hot', done }),
  })
  subscribe('hot')
  answer('h', ['other'])
  slow.unread.pop()!()
  pass()
  expect([slow.seen, runs.map(({ id }) => id)]).toEqual([['a', 'h'], ['small']])
})

test('a read set is freed soon after its query has left, while others remain', async () => {
  const { node, pass, subscribe, answer } = await open()
  subscribe('staying')
  answer('a')
  const { bytes } = node.watches.liveStats
  const leaving = subscribe('leaving')
  answer('a')
  leaving.leave()
  pass()
  expect(node.watches.liveStats.bytes).toBe(bytes)
})

test('a stalled reader causes no runs until it reads again', async () => {
  const { runs, pass, subscribe, answer, write } = await open({ unreadBytesMax: 1 })
  const { seen, unread } = subscribe()
  answer('a')
  write('k')
  expect(runs).toEqual([])
  unread.pop()!()
  pass()
  answer('b')
  expect(seen).toEqual(['a', 'b'])
})

test.each([0, 1_000])('with %i bytes for unsent results, a slow reader gets the latest', async (unsentBytesMax) => {
  const { runs, pass, subscribe, answer } = await open({ unreadBytesMax: 1, unsentBytesMax })
  const slow = subscribe()
  answer('a')
  for (const value of ['b', 'c']) {
    const { seen } = subscribe()
    answer(value)
    expect(seen).toEqual([value])
  }
  slow.unread.pop()!()
  pass()
  if (unsentBytesMax === 0) {
    slow.unread.pop()!()
    answer('c')
  }
  expect([runs, slow.seen]).toEqual([[], unsentBytesMax === 0 ? ['a', 'timeout', 'c'] : ['a', 'c']])
})

test.each(['busy', 'unreachable'] as const)('a leader that stays %s is reported', async (type) => {
  const { node, runs, pass, subscribe, answer, write } = await open()
  const client = subscribe()
  answer('a')
  write('k')
  for (let ms = 0; ms < 4_000; ms += 100) {
    runs.shift()?.done({ type })
    pass()
  }
  expect(node.watches.liveStats.runs).toBeLessThan(20)
  expect(client.isClosed).toBe(type === 'unreachable')
  if (client.isClosed) return
  pass(500)
  answer('a')
  expect(client.seen).toEqual(['a', 'timeout', 'a'])
})

test('a run without a response closes the stream, and its late result is dropped', async () => {
  const { pass, subscribe, answer } = await open()
  const client = subscribe()
  pass(7_000)
  const next = subscribe()
  answer('late')
  answer('new')
  expect([client.isClosed, client.seen, next.seen]).toEqual([true, ['timeout'], ['new']])
})

test('only the queries beyond the memory limit fail, and leaving frees everything', async () => {
  const { node, subscribe, answer, write } = await open({ liveBytesMax: 4_000 })
  const clients = ['small', 'greedy', 'late'].map(subscribe)
  answer('a')
  answer('a', ['k'.repeat(1_000)])
  write('k')
  answer('b')
  expect(clients.map(({ seen }) => seen)).toEqual([['a', 'b'], ['limit_exceeded'], ['limit_exceeded']])
  write('k')
  for (const client of clients) client.leave()
  answer('c')
  expect([node.watches.size, node.watches.liveStats]).toMatchObject([0, { queries: 0, bytes: 0, outdated: 0 }])
})
