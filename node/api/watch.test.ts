import { status } from '@grpc/grpc-js'
import { beforeEach, expect, test, vi } from 'vitest'
import { WatchRequest, type WatchResponse } from '../../proto/gen/decree/v1/store.ts'
import { nextTurn } from '../../proto/util/timers.ts'
import { asBuffer } from '../codec/records.ts'
import { LIMITS } from '../shared/limits.ts'
import { TestNode } from '../watch/testing/fixture.ts'
import { type InProcessWatch, watchCall } from './in-process.ts'
import type { LiveRunner } from './live.ts'
import type { Rejection } from './response-stream.ts'
import { WatchCalls } from './watch.ts'

let node: TestNode
let calls: WatchCalls
const submit = vi.fn<LiveRunner['submit']>()

beforeEach(async () => {
  node = await TestNode.open()
  submit.mockClear()
  calls = new WatchCalls(node.watches, { submit, nowMs: () => 0 })
})

/**
 * Opens a watch call and collects its responses. `end` is undefined while the call is open. Afterwards, `end` is the
 * error that ended the call, or null if there was no error.
 */
function open(): { call: InProcessWatch; responses: WatchResponse[]; end: Rejection | null | undefined } {
  const client = {
    responses: [] as WatchResponse[],
    end: undefined as Rejection | null | undefined,
    taken: () => undefined,
    received: (response: WatchResponse) => void client.responses.push(response),
    ended: (why: Rejection | null) => {
      client.end = why
    },
  }
  const call = watchCall(client)
  calls.accept(call)
  return Object.assign(client, { call })
}

const begin = (id: number, prefix: string, after?: number) => ({ id, prefix, after })

/** Runs the node's pending work until `condition` stops throwing. */
const until = (condition: () => void) =>
  vi.waitFor(
    () => {
      node.runPendingWork()
      condition()
    },
    { timeout: 50_000, interval: 1 },
  )

test('a client can start and cancel watches', async () => {
  node.write({ a: 'x' })
  const client = open()
  client.call.send({ begin: [begin(7, 'a', 0), begin(8, 'b')], end: [] })
  await until(() => expect(client.responses.flatMap(({ batches }) => batches)).toHaveLength(2))
  expect(node.watches.size).toBe(2)
  client.call.send({ begin: [begin(7, 'c')], end: [7, 8] })
  await until(() => expect(node.watches.size).toBe(1))
  client.call.cancel()
  expect(node.watches.size).toBe(0)
})

test('a watch that is ahead of its node resets only if it is also ahead of the leader', async () => {
  node.write({ a: 'x' })
  const client = open()
  const batches = () => client.responses.flatMap(({ batches }) => batches)
  const tickUntil = (condition: () => void) =>
    until(() => {
      node.watches.tick(null)
      condition()
    })
  client.call.send({ begin: [begin(1, 'a', 50), begin(2, 'a', 51), { ...begin(3, 'a', 51), exact: true }], end: [] })
  await until(() => expect(batches()).toMatchObject([{ watch: 3, revision: 51, reset: false }]))
  expect(submit).toHaveBeenCalledOnce()
  submit.mock.lastCall?.[1]({ type: 'redirect', leader: null, proposed: false })
  await tickUntil(() => expect(submit).toHaveBeenCalledTimes(2))
  expect(batches()).toHaveLength(1)
  submit.mock.lastCall?.[1]({ type: 'committed', revision: 50, value: null, reads: new Map(), complete: true })
  await tickUntil(() => expect(batches().slice(1)).toMatchObject([{ watch: 2, reset: true, changes: [{ key: 'a' }] }]))
  // Only a node that has reached the revision knows its epoch.
  node.write(...Array.from({ length: 49 }, () => ({ b: 'x' })))
  await until(() => expect(batches().slice(2)).toMatchObject([{ watch: 1, revision: 50, reset: false, changes: [] }]))
})

test.each([
  [2, 'old', false],
  [3, 'new', false],
  [3, undefined, false],
  [3, 'old', true],
  [2, 'lost', true],
  [1, 'forgotten', true],
])('a watch after revision %i of the epoch %s resets: %s', async (after, epoch, reset) => {
  node.epochs = [
    { id: 'old', first: 2 },
    { id: 'new', first: 3 },
  ]
  node.write({ a: '1' }, { a: '2' }, { a: '3' }, { a: '4' })
  const client = open()
  client.call.send({ begin: [{ ...begin(1, 'a', after), cluster: 'c', epoch }], end: [] })
  await until(() => expect(client.responses[0]?.batches[0]).toMatchObject({ reset }))
})

test('a client receives each epoch once, before its first change', async () => {
  node.epochs = [{ id: 'old', first: 1 }]
  node.write({ a: '1' })
  const client = open()
  client.call.send({ begin: [begin(1, 'a', 0)], end: [] })
  await until(() => expect(client.responses).toHaveLength(1))
  for (const count of [2, 3]) {
    if (count === 3) node.epochs = [...node.epochs, { id: 'new', first: 3 }]
    node.write({ a: String(count) })
    await until(() => expect(client.responses).toHaveLength(count))
  }
  expect(client.responses.map(({ epochs }) => epochs?.epochs.map(({ id }) => id))).toEqual([
    ['old'],
    undefined,
    ['old', 'new'],
  ])
})

test('a request with many watches is processed over several event loop turns', async () => {
  const client = open()
  client.call.send({ begin: Array.from({ length: LIMITS.callWatchesMax }, (_, id) => begin(id, 'a')), end: [] })
  for (let size = 0; size < LIMITS.callWatchesMax; size = node.watches.size) {
    await nextTurn()
    expect(node.watches.size - size).toBeLessThan(1_000)
  }
})

test.each([
  ['a duplicate watch id', { begin: [begin(1, 'a'), begin(1, 'b')], end: [] }, 'the call already has a watch 1.'],
  [
    'a prefix that no key can have',
    { begin: [begin(1, 'a\0')], end: [] },
    'the prefix of a watch must not contain U+0000.',
  ],
  [
    'a prefix longer than any key',
    { begin: [begin(1, 'x'.repeat(2_000))], end: [] },
    expect.stringMatching(/^the prefix of a watch must not exceed \d+ bytes; this one has 2000\.$/),
  ],
  [
    'a request with too many watches',
    { begin: Array.from({ length: LIMITS.callWatchesMax + 1 }, (_, id) => begin(id, '')), end: [] },
    `the request cannot be decoded: it starts more than ${LIMITS.callWatchesMax} watches.`,
  ],
])('%s is rejected', async (_, request, details) => {
  const client = open()
  client.call.send(request)
  await until(() => expect(client.end).toEqual({ code: status.INVALID_ARGUMENT, details }))
  expect(node.watches.size).toBe(0)
})

test('a malformed request is rejected', async () => {
  const client = open()
  const request = asBuffer(WatchRequest.encode({ begin: [begin(1, 'abc')], end: [] }).finish())
  client.call.emit('data', request.subarray(0, -1))
  await until(() =>
    expect(client.end).toMatchObject({
      code: status.INVALID_ARGUMENT,
      details: expect.stringMatching(/^the request cannot be decoded: /),
    }),
  )
})

test('a stopping server fails watch calls with UNAVAILABLE', async () => {
  const client = open()
  client.call.send({ begin: [begin(1, '')], end: [] })
  await until(() => expect(client.responses).toHaveLength(1))
  calls.close()
  const stopping = { code: status.UNAVAILABLE, details: 'this node is stopping.' }
  await until(() => expect(client.end).toEqual(stopping))
  const late = open()
  await until(() => expect(late.end).toEqual(stopping))
})
