import { status } from '@grpc/grpc-js'
import { beforeEach, describe, expect, test, vi } from 'vitest'
import type { ServerFrame } from '../../proto/gen/decree/v1/store.ts'
import { LIMITS } from '../shared/limits.ts'
import { type InProcessClient, sessionCall } from './in-process.ts'
import type { Rejection } from './response-stream.ts'
import { serveStreams } from './streams.ts'
import { COMMITTED, FakeHandler, frame, HELLO, program } from './testing/fixture.ts'

/** A client that records everything it receives from the server. */
class FakeClient implements InProcessClient {
  isTaken = false
  readonly frames: ServerFrame[] = []
  end: Rejection | null | undefined

  taken(): void {
    this.isTaken = true
  }

  received(received: ServerFrame): void {
    expect(this.end).toBeUndefined()
    this.frames.push(received)
  }

  ended(why: Rejection | null): void {
    expect(this.end).toBeUndefined()
    this.end = why
  }
}

let handler = new FakeHandler()
let streams = serveStreams(handler)
let client = new FakeClient()
let call = sessionCall(client)

beforeEach(() => {
  handler = new FakeHandler()
  streams = serveStreams(handler)
  client = new FakeClient()
  call = sessionCall(client)
  streams.accept('session', call)
})

const until = (condition: () => void) => vi.waitFor(condition, { timeout: 50_000, interval: 2 })
const numbers = () => client.frames.flatMap(({ responses }) => responses.map(({ number }) => number))
const first = (...requests: ReturnType<typeof program>[]) => frame(requests, { hello: HELLO, session: 1 })

describe('an in-process call', () => {
  test('delivers frames in both directions, in order and asynchronously', async () => {
    handler.respond = () => COMMITTED
    call.send(first(program(1, 'a'), program(2, 'b')))
    call.send(frame([program(3, 'c')], { session: 1 }))
    expect(handler.asked).toEqual([])
    await until(() => expect(numbers()).toEqual([1, 2, 3]))
    expect(client.isTaken).toBe(true)
    expect(handler.asked.map(({ request }) => request.session)).toEqual(['s1', 's1', 's1'])
  })

  test('is rejected with the same message as a network call', async () => {
    call.send(frame([program(1, '')], { session: 1 }))
    await until(() => expect(client.end).toBeDefined())
    expect(client.end).toEqual({
      code: status.INVALID_ARGUMENT,
      details: 'the first frame of a session has no hello.',
    })
    await call.over
  })

  test('closes gracefully after its last response when the server closes', async () => {
    call.send(first(program(1, '')))
    await until(() => expect(handler.asked).toHaveLength(1))
    streams.close()
    expect(client.end).toBeUndefined()
    handler.asked[0]?.respond(COMMITTED)
    await call.over
    expect(numbers()).toEqual([1])
    expect(client.end).toBeNull()
  })

  test('is rejected by a node that is stopping', async () => {
    handler.stopping = true
    const late = new FakeClient()
    streams.accept('session', sessionCall(late))
    await until(() => expect(late.end).toMatchObject({ code: status.UNAVAILABLE }))
  })

  test('drops frames in flight when it breaks, and reports the reason to the client', async () => {
    call.send(first(program(1, '')))
    await until(() => expect(handler.asked).toHaveLength(1))
    call.send(frame([program(2, '')], { session: 1 }))
    handler.asked[0]?.respond(COMMITTED)
    call.break('cut')
    await until(() => expect(client.end).toEqual({ code: status.UNAVAILABLE, details: 'cut' }))
    expect(client.frames).toEqual([])
    expect(handler.asked).toHaveLength(1)
  })

  test('silently drops late responses after the client cancels it', async () => {
    call.send(first(program(1, '')))
    await until(() => expect(handler.asked).toHaveLength(1))
    call.cancel()
    call.cancel()
    handler.asked[0]?.respond(COMMITTED)
    await call.over
    streams.close()
    await new Promise((resolve) => {
      setImmediate(() => setImmediate(resolve))
    })
    expect(client.frames).toEqual([])
    expect(client.end).toBeUndefined()
  })

  test('reads a large frame in order over several event loop turns, within the per-turn limit', async () => {
    const turns: number[] = []
    let turn = 0
    const count = () => {
      turn += 1
      if (client.end === undefined && numbers().length < 60) setImmediate(count)
    }
    setImmediate(count)
    handler.respond = () => {
      turns.push(turn)
      return COMMITTED
    }
    const text = 'x'.repeat(LIMITS.clientAtOnceBytesMax / 2)
    call.send(first(...Array.from({ length: 40 }, (_, index) => program(index + 1, text))))
    call.send(
      frame(
        Array.from({ length: 20 }, (_, index) => program(index + 41, text)),
        { session: 1 },
      ),
    )
    await until(() => expect(numbers()).toHaveLength(60))
    expect(handler.asked.map(({ request }) => request.number)).toEqual(Array.from({ length: 60 }, (_, i) => i + 1))
    const most = Math.max(...turns.map((one) => turns.filter((other) => other === one).length))
    // The node decodes up to `clientTurnBytesMax` bytes of queued requests per event loop turn. The `+ 2` allows for
    // the requests that it decodes on arrival, without queuing them.
    expect(most).toBeLessThanOrEqual(LIMITS.clientTurnBytesMax / (LIMITS.clientAtOnceBytesMax / 2) + 2)
    expect(new Set(turns).size).toBeGreaterThan(2)
    expect(call.isPaused()).toBe(false)
  })

  test('rejects the rest of a partly read frame when it closes', async () => {
    handler.respond = ({ number }) => {
      if (number === 10) streams.close()
      return COMMITTED
    }
    const text = 'x'.repeat(LIMITS.clientAtOnceBytesMax)
    call.send(first(...Array.from({ length: 20 }, (_, index) => program(index + 1, text))))
    await call.over
    expect(numbers()).toEqual(Array.from({ length: 20 }, (_, index) => index + 1))
    expect(handler.asked).toHaveLength(10)
    const kinds = client.frames.flatMap(({ responses }) => responses.map(({ kind }) => kind))
    expect(kinds.slice(0, 10).every((kind) => kind?.$case === 'committed')).toBe(true)
    for (const kind of kinds.slice(10)) expect(kind).toMatchObject({ value: { code: 'closed', unknown: false } })
  })

  test('stops reading a partly read frame when it breaks', async () => {
    handler.respond = ({ number }) => {
      if (number === 10) call.break('cut')
      return COMMITTED
    }
    const text = 'x'.repeat(LIMITS.clientAtOnceBytesMax)
    call.send(first(...Array.from({ length: 100 }, (_, index) => program(index + 1, text))))
    await call.over
    await new Promise((resolve) => {
      setImmediate(() => setImmediate(() => setImmediate(resolve)))
    })
    expect(handler.asked).toHaveLength(10)
  })

  test('stops reading requests while the client has too many unread responses', async () => {
    const large = 'x'.repeat(LIMITS.clientBufferBytesMax + 1)
    handler.respond = () => ({ type: 'aborted', value: large, reads: new Map() })
    call.send(first(program(1, ''), program(2, '')))
    for (let number = 3; number <= 6; number++) call.send(frame([program(number, '')], { session: 1 }))
    const askedBefore: number[] = []
    const received = client.received.bind(client)
    client.received = (arrived) => {
      askedBefore.push(handler.asked.length)
      received(arrived)
    }
    await until(() => expect(numbers()).toEqual([1, 2, 3, 4, 5, 6]))
    expect(askedBefore[0]).toBe(2)
    expect(call.isPaused()).toBe(false)
  })
})
