import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest'
import { type Database, type LiveOptions, liveResponse } from '../index.ts'
import { openLocal } from '../local.ts'

let db: Database
beforeAll(async () => {
  db = await openLocal({ callTimeoutMs: 60_000 })
})
afterAll(() => db.close())
afterEach(() => void vi.useRealTimers())

const status = (data: string) => `event: status\ndata: ${data}\n\n`

/** Reads past the opening comment. `next` returns undefined at the end of the stream. */
async function open({ body }: Response) {
  const reader = body!.getReader()
  const next = () => reader.read().then(({ value }) => value && Buffer.from(value).toString())
  expect(await next()).toBe(':\n\n')
  return { next, cancel: () => reader.cancel() }
}

/** A query that yields once, and then ignores its signal. */
const idleQuery = () =>
  vi.fn(async function* (_: LiveOptions) {
    yield 1
    await new Promise(() => {})
  })

it('streams results with headers that prevent buffering, and closes without an error on the signal', async () => {
  const stop = new AbortController()
  const onError = vi.fn()
  const response = liveResponse((options) => db.live('return get "n";', {}, options), { signal: stop.signal, onError })
  expect(response.headers.get('x-accel-buffering')).toBe('no')
  expect(response.headers.get('cache-control')).toContain('no-transform')
  await db.put('n', 1)
  const { next } = await open(response)
  expect([await next(), await next()]).toEqual(['data: {"status":"committed","value":1}\n\n', status('current')])
  const end = next()
  stop.abort()
  expect(await end).toBeUndefined()
  expect(onError).not.toHaveBeenCalled()
})

it('encodes large ints, bytes and line breaks', async () => {
  const response = liveResponse(async function* () {
    yield [2n ** 60n, Buffer.from('a'), 'b\n\nc', new Date(0)]
    yield undefined
  })
  expect(await response.text()).toBe(
    ':\n\ndata: ["1152921504606846976",{"$bytes":"YQ=="},"b\\n\\nc","1970-01-01T00:00:00.000Z"]\n\ndata: null\n\n',
  )
})

it('repeats the latest status as a heartbeat, and queues nothing for a slow reader', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  const query = idleQuery()
  const { next, cancel } = await open(liveResponse(query))
  await next()
  const { onStatus } = query.mock.lastCall![0]
  for (const each of ['current', 'stale'] as const) {
    onStatus!(each)
    vi.advanceTimersByTime(60_000)
    expect(await next()).toBe(status(each))
    const heartbeat = next()
    vi.advanceTimersByTime(5_000)
    expect(await heartbeat).toBe(status(each))
  }
  await cancel()
  expect(vi.getTimerCount()).toBe(0)
})

it.each([
  ['cancel', true],
  ['cancel', false],
  ['signal', true],
  ['signal', false],
])('stops the query on %s (a read is pending: %s)', async (how, isReading) => {
  const stop = new AbortController()
  const query = idleQuery()
  const { next, cancel } = await open(liveResponse(query, { signal: stop.signal }))
  await next()
  const pending = isReading ? next() : undefined
  await new Promise(setImmediate)
  await (how === 'cancel' ? cancel() : stop.abort())
  expect(query.mock.lastCall![0].signal!.aborted).toBe(true)
  expect([await pending, await next()]).toEqual([undefined, undefined])
})

it('starts no query for an unread body, or during a shutdown', async () => {
  const stop = new AbortController()
  const query = idleQuery()
  const unread = liveResponse(query, { signal: stop.signal })
  await new Promise(setImmediate)
  stop.abort()
  expect(await unread.text()).toBe(':\n\n')
  const late = liveResponse(query, { signal: stop.signal })
  expect([late.status, late.headers.get('connection')]).toEqual([503, 'close'])
  expect(query).not.toHaveBeenCalled()
})

it('reports a failure to the application, but not to the browser', async () => {
  const onError = vi.fn()
  expect(await liveResponse((options) => db.liveCall('a.secret', {}, options), { onError }).text()).not.toContain(
    'secret',
  )
  expect(onError.mock.calls).toMatchObject([[{ code: 'unknown_program' }]])
})

it('rejects arguments of the wrong type', () => {
  expect(() => liveResponse(db.live('return 1;') as never)).toThrow('takes a function')
  expect(() => liveResponse(idleQuery(), { signal: 1 as never })).toThrow('AbortSignal')
  expect(() => liveResponse(idleQuery(), { onError: 1 as never })).toThrow('onError')
})
