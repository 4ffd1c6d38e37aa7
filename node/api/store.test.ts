import { status } from '@grpc/grpc-js'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { StoreService, type Response as WireResponse } from '../../proto/gen/decree/v1/store.ts'
import {
  COMMITTED,
  frame,
  HELLO,
  LOAD,
  openSession,
  program,
  STATUS,
  startApi,
  type TestApi,
} from './testing/fixture.ts'
import { part, RAW_EMPTY_LIST, RAW_NULL, rawList, rawProgram } from './testing/hostile.ts'

let { handler, api, client, stop } = {} as TestApi

beforeEach(async () => {
  ;({ handler, api, client, stop } = await startApi())
})

afterEach(() => stop())

const until = (condition: () => void) => vi.waitFor(condition, { timeout: 50_000, interval: 2 })
const open = () => openSession(client)

describe('closing', () => {
  test('answers pending requests, rejects new ones and closes the streams', async () => {
    const busy = open()
    const idle = open()
    idle.call.write(frame([], { hello: HELLO }))
    busy.call.write(frame([program(1, '')], { hello: HELLO, session: 1 }))
    await until(() => expect(handler.asked).toHaveLength(1))
    handler.stopping = true
    api.close()
    busy.call.write(frame([program(2, '')], { session: 1 }))
    await until(() => expect(busy.frames.flat()).toHaveLength(1))
    expect(busy.frames.flat()[0]).toMatchObject({ number: 2, kind: { value: { code: 'closed', unknown: false } } })
    await until(() => expect(idle.end?.code).toBe(status.OK))
    expect(busy.end).toBeNull()
    handler.asked[0]!.respond(COMMITTED)
    await until(() => expect(busy.end?.code).toBe(status.OK))
    expect(busy.frames.flat().map(({ number }) => number)).toEqual([2, 1])
    const late = open()
    await until(() => expect(late.end?.code).toBe(status.UNAVAILABLE))
  })

  test('a stopping node rejects requests on open streams', async () => {
    const stream = open()
    const taken = new Promise((resolve) => stream.call.on('metadata', resolve))
    stream.call.write(frame([], { hello: HELLO }))
    await taken
    handler.stopping = true
    stream.call.write(frame([program(1, '')], { session: 1 }))
    await until(() => expect(stream.frames.flat()).toHaveLength(1))
    expect(stream.frames.flat()[0]).toMatchObject({ kind: { value: { code: 'closed', unknown: false } } })
    expect(handler.asked).toEqual([])
  })
})

describe('Execute', () => {
  /**
   * Sends an already encoded request. Returns the response kind and error code, or the gRPC status if the call fails.
   */
  const executeRaw = (request: Buffer) =>
    new Promise<unknown>((resolve) => {
      const { path, responseDeserialize } = StoreService.execute
      client.makeUnaryRequest(
        path,
        (bytes: Buffer) => bytes,
        responseDeserialize,
        request,
        (error, response) => {
          const kind = response?.kind
          resolve(error ?? { kind: kind?.$case, ...(kind?.$case === 'failed' ? { code: kind.value.code } : {}) })
        },
      )
    })
  const execute = (requestId: string, timeoutMs = 0, text: string | null = 'get a;') =>
    new Promise<WireResponse>((resolve, reject) => {
      const program = text === null ? undefined : { text, parameters: [] }
      client.execute({ program, timeoutMs, requestId }, (error, response) =>
        error ? reject(error) : resolve(response),
      )
    })

  test('runs a program in a separate session, named after the request id', async () => {
    handler.respond = () => COMMITTED
    expect(await execute('mine')).toMatchObject({ number: 1, kind: { $case: 'committed', value: { revision: 7 } } })
    await execute('')
    await execute('')
    const sessions = handler.asked.map(({ request }) => request.session)
    expect(sessions[0]).toBe('xmine')
    expect(new Set(sessions).size).toBe(3)
    expect(handler.asked[0]?.request).toMatchObject({ number: 1, acked: 0, kind: { type: 'program', text: 'get a;' } })
  })

  test('returns a timeout with an unknown outcome at the deadline, and ignores a late response', async () => {
    expect(await execute('a', 20)).toMatchObject({ kind: { value: { code: 'timeout', unknown: true } } })
    expect(handler.asked[0]?.request.deadlineMs).toBe(1_020)
    handler.asked[0]?.respond(COMMITTED)
    handler.respond = () => COMMITTED
    expect(await execute('b')).toMatchObject({ kind: { $case: 'committed' } })
  })

  test('returns a protocol error if the program is missing or the id is too long', async () => {
    for (const response of [await execute('a', 0, null), await execute('a'.repeat(257))]) {
      expect(response).toMatchObject({ kind: { value: { code: 'protocol_error', unknown: false } } })
    }
    expect(handler.asked).toEqual([])
  })

  test('accepts a large request, but rejects an oversized or malformed one', async () => {
    handler.respond = () => COMMITTED
    expect(await executeRaw(part(10, rawProgram(rawList(90_000, RAW_NULL))))).toMatchObject({ kind: 'committed' })
    expect(await executeRaw(part(10, rawProgram(rawList(2_000_000, RAW_EMPTY_LIST))))).toMatchObject({
      kind: 'failed',
      code: 'limit_exceeded',
    })
    expect(await executeRaw(Buffer.of(10, 5, 1))).toMatchObject({
      code: status.INVALID_ARGUMENT,
      details: expect.stringMatching(/^the request cannot be decoded: /),
    })
    expect(handler.asked).toHaveLength(1)
  })

  test('ignores a late response after the caller cancels', async () => {
    const call = client.execute({ program: { text: '', parameters: [] }, timeoutMs: 0, requestId: '' }, () => undefined)
    await until(() => expect(handler.asked).toHaveLength(1))
    call.cancel()
    handler.respond = () => COMMITTED
    expect(await execute('b')).toMatchObject({ kind: { $case: 'committed' } })
    handler.asked[0]?.respond(COMMITTED)
  })

  test('is rejected while the node is stopping', async () => {
    handler.stopping = true
    api.close()
    expect(await execute('a')).toMatchObject({ kind: { value: { code: 'closed', unknown: false } } })
  })
})

describe('Status', () => {
  const ask = (hash: boolean, load = false) =>
    new Promise((resolve, reject) => {
      client.status({ hash, load }, (error, response) => (error ? reject(error) : resolve(response)))
    })

  test("reports the node's status, and includes the state hash on request", async () => {
    const { state: _, areMembersSettled: membersSettled, change: __, ...rest } = STATUS
    const faults = [
      { key: 'a', session: '', other: '127.0.0.1:50052' },
      { key: '', session: 's1', other: '' },
    ]
    const expected = { ...rest, membersSettled, change: undefined, faults }
    expect(await ask(false)).toEqual({ ...expected, stateHash: Buffer.alloc(0), hashSlot: 0 })
    expect(await ask(true)).toEqual({ ...expected, stateHash: Buffer.of(1, 2), hashSlot: 7 })
  })

  test("reports the node's load only on request", async () => {
    expect(await ask(false, true)).toMatchObject({ load: LOAD })
    expect(await ask(false)).toMatchObject({ load: undefined })
  })

  test('omits values that are unknown', async () => {
    const peers = [{ address: '127.0.0.1:50052', silentMs: null, roundTripMs: null }]
    handler.status = async () => ({ ...STATUS, peers })
    expect(await ask(false)).toMatchObject({
      peers: [{ address: '127.0.0.1:50052', silentMs: undefined, roundTripMs: undefined }],
    })
    handler.status = async () => ({ ...STATUS, process: null })
    expect(await ask(false)).toMatchObject({ process: undefined })
  })

  test('reports the reason when it fails', async () => {
    handler.status = () => Promise.reject(new Error('the disk is gone'))
    await expect(ask(false)).rejects.toMatchObject({ code: status.INTERNAL, details: 'the disk is gone' })
  })
})
