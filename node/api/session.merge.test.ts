import { Client, credentials, type Metadata, type ServiceError, status } from '@grpc/grpc-js'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { equalValues, limits } from '../../lang/index.ts'
import {
  type ClientFrame,
  ServerFrame,
  StoreService,
  type Request as WireRequest,
  type Response as WireResponse,
} from '../../proto/gen/decree/v1/store.ts'
import { decodeMembers } from '../../proto/wire/headers.ts'
import { ANONYMOUS } from '../access/index.ts'
import { encodeValue } from '../codec/testing/wire-value.ts'
import type { Response } from '../exec/requests.ts'
import { LIMITS, SERVER_OPTIONS } from '../shared/limits.ts'
import { COMMITTED, frame, HELLO, openSession, program, startApi, type TestApi } from './testing/fixture.ts'
import {
  part,
  RAW_EMPTY_LIST,
  RAW_NULL,
  rawFrame,
  rawList,
  rawProgram,
  rawRequest,
  TAG,
  varint,
} from './testing/hostile.ts'

let { address, handler, client, stop } = {} as TestApi

beforeEach(async () => {
  ;({ address, handler, client, stop } = await startApi())
})

afterEach(() => stop())

const LOCAL_CALLER = { ...ANONYMOUS, address: '127.0.0.1' }
const until = (condition: () => void) => vi.waitFor(condition, { timeout: 50_000, interval: 2 })
const open = () => openSession(client)

/** Opens a session stream that sends raw bytes as frames, without encoding them. */
function openRaw(address: string) {
  const raw = new Client(address, credentials.createInsecure(), SERVER_OPTIONS)
  const asIs = (bytes: Buffer) => bytes
  const call = raw.makeBidiStreamRequest(StoreService.session.path, asIs, asIs)
  const responses: WireResponse[] = []
  let end: { readonly code: number; readonly details: string } | null = null
  call.on('data', (bytes: Buffer) => responses.push(...ServerFrame.decode(bytes).responses))
  call.on('error', () => undefined)
  call.on('status', ({ code, details }) => {
    end = { code, details }
  })
  return { call, responses: () => responses, end: (): typeof end => end, close: () => raw.close() }
}

function nestedList(levels: number): Uint8Array {
  let value: Uint8Array = RAW_NULL
  for (let level = 0; level < levels; level++) value = part(TAG.valueList, part(TAG.listItem, value))
  return value
}

describe('a session', () => {
  test('submits every request in a frame to the node, with its session and deadline', async () => {
    const { call } = open()
    const value = encodeValue(2n)
    call.write(
      frame(
        [
          {
            number: 4,
            timeoutMs: 0,
            kind: { $case: 'program', value: { text: 'put k $v;', parameters: [{ name: 'v', value }] } },
          },
          { number: 5, timeoutMs: 250, kind: { $case: 'outcome', value: { number: 3 } } },
          { number: 1, timeoutMs: 10_000_000, kind: { $case: 'open', value: {} } },
        ],
        { hello: HELLO, session: 12, acked: 4 },
      ),
    )
    await until(() => expect(handler.asked).toHaveLength(3))
    expect(handler.asked.map(({ request }) => request)).toEqual([
      {
        session: 's12',
        number: 4,
        acked: 4,
        deadlineMs: 1_000 + LIMITS.requestTimeoutMs,
        caller: LOCAL_CALLER,
        kind: { type: 'program', text: 'put k $v;', parameters: new Map([['v', 2n]]) },
      },
      {
        session: 's12',
        number: 5,
        acked: 4,
        deadlineMs: 1_250,
        caller: LOCAL_CALLER,
        kind: { type: 'outcome', number: 3 },
      },
      {
        session: '',
        number: 1,
        acked: 4,
        deadlineMs: 1_000 + LIMITS.requestTimeoutMsMax,
        caller: LOCAL_CALLER,
        kind: { type: 'open' },
      },
    ])
  })

  test('reports the membership when it opens and after each change', async () => {
    handler.membership = { version: 1, addresses: ['a:1', 'b:1'] }
    const { call } = open()
    const greeted = new Promise<Metadata>((resolve) => call.on('metadata', resolve))
    const announced: unknown[] = []
    call.on('data', ({ members }) => announced.push(members))
    call.write(frame([], { hello: HELLO }))
    const [header = ''] = (await greeted).get('decree-members')
    expect(header).toBe('1 a:1,b:1')
    expect(decodeMembers(String(header))).toEqual(handler.membership)
    handler.membership = { version: 3, addresses: ['b:1'] }
    handler.changed()
    await until(() => expect(announced).toEqual([{ version: 3, addresses: ['b:1'] }]))
  })

  test('announces that reads need no session, and gives each stream its own placeholder session', async () => {
    const streams = [open(), open()]
    const [stream] = streams
    const greeted = new Promise<Metadata>((resolve) => stream?.call.on('metadata', resolve))
    for (const { call } of streams) call.write(frame([program(1, 'a'), program(2, 'b')], { hello: HELLO }))
    expect((await greeted).get('decree-reads-need-no-session')).toEqual(['true'])
    await until(() => expect(handler.asked).toHaveLength(4))
    const lanes = handler.asked.map(({ request }) => request.session)
    for (const lane of lanes) expect(lane).toMatch(/^r[1-9]\d*$/)
    expect(new Set(lanes).size).toBe(2)
  })

  test('sends all responses from one event loop turn in a single frame', async () => {
    const stream = open()
    stream.call.write(frame([program(1, 'a'), program(2, 'b'), program(3, 'c')], { hello: HELLO, session: 1 }))
    await until(() => expect(handler.asked).toHaveLength(3))
    for (const index of [2, 0, 1]) handler.asked[index]!.respond(COMMITTED)
    await until(() => expect(stream.frames).toHaveLength(1))
    expect(stream.frames[0]!.map(({ number }) => number)).toEqual([3, 1, 2])
  })

  test('starts a new frame at the size limit, and sends an oversized response on its own', async () => {
    const stream = open()
    const sized = (bytes: number): Response => ({ type: 'aborted', value: 'x'.repeat(bytes), reads: new Map() })
    const sizes = [0.6, 0.3, 0.3, 3, 0.01].map((share) => Math.floor(share * LIMITS.clientFrameBytesMax))
    stream.call.write(
      frame(
        sizes.map((_, index) => program(index + 1, '')),
        { hello: HELLO, session: 1 },
      ),
    )
    await until(() => expect(handler.asked).toHaveLength(5))
    for (const [index, { respond }] of handler.asked.entries()) respond(sized(sizes[index]!))
    await until(() => expect(stream.frames.flat()).toHaveLength(5))
    expect(stream.frames.map((responses) => responses.map(({ number }) => number))).toEqual([[1, 2], [3], [4], [5]])
  })

  test('delivers every kind of response unchanged', async () => {
    const stream = open()
    const responses: Response[] = [
      COMMITTED,
      { type: 'aborted', value: null, reads: new Map([['k', null]]) },
      { type: 'failed', code: 'type_error', message: 'no', outcome: 'none', position: { line: 2, column: 3 } },
      { type: 'opened', session: 77 },
      { type: 'redirect', leader: { id: '000000000000000b', address: '127.0.0.2:50051' }, proposed: true },
      { type: 'redirect', leader: null, proposed: false },
    ]
    handler.respond = ({ number }) => responses[number - 1]!
    stream.call.write(
      frame(
        responses.map((_, index) => program(index + 1, '')),
        { hello: HELLO, session: 1 },
      ),
    )
    await until(() => expect(stream.frames.flat()).toHaveLength(6))
    expect(stream.frames.flat().map(({ kind }) => kind)).toEqual([
      {
        $case: 'committed',
        value: {
          revision: 7,
          reads: [{ key: 'a', value: encodeValue('A') }],
          value: encodeValue(5n),
          complete: true,
        },
      },
      {
        $case: 'aborted',
        value: {
          value: encodeValue(null),
          reads: [{ key: 'k', value: encodeValue(null) }],
        },
      },
      {
        $case: 'failed',
        value: { code: 'type_error', message: 'no', unknown: false, position: { line: 2, column: 3 }, retryAfterMs: 0 },
      },
      { $case: 'opened', value: { session: 77 } },
      { $case: 'redirect', value: { address: '127.0.0.2:50051', leader: '000000000000000b', proposed: true } },
      { $case: 'redirect', value: { address: '', leader: '', proposed: false } },
    ])
  })

  test('replaces a response that cannot be encoded with a failure', async () => {
    let nested: Response & { type: 'aborted' } = { type: 'aborted', value: [], reads: new Map() }
    for (let depth = 0; depth < 60; depth++) nested = { ...nested, value: [nested.value] }
    handler.respond = () => nested
    const stream = open()
    stream.call.write(frame([program(1, '')], { hello: HELLO, session: 1 }))
    await until(() => expect(stream.frames).toHaveLength(1))
    expect(stream.frames[0]![0]!.kind).toMatchObject({
      $case: 'failed',
      value: { code: 'limit_exceeded', unknown: false },
    })
  })

  test.each<[string, WireRequest, Partial<ClientFrame>, RegExp]>([
    ['without a kind', { number: 1, timeoutMs: 0, kind: undefined }, { session: 1 }, /has an unknown type/],
    [
      'for an outcome without a session',
      { number: 2, timeoutMs: 0, kind: { $case: 'outcome', value: { number: 1 } } },
      {},
      /^request 2 has no session; open one first\.$/,
    ],
    ['without a number', program(0, ''), { session: 1 }, /has no number/],
    [
      'with a duplicate parameter',
      {
        number: 1,
        timeoutMs: 0,
        kind: {
          $case: 'program',
          value: {
            text: '',
            parameters: [1n, 2n].map((value) => ({ name: 'p', value: encodeValue(value) })),
          },
        },
      },
      { session: 1 },
      /"p" is given twice/,
    ],
    [
      'with a parameter without a kind',
      {
        number: 1,
        timeoutMs: 0,
        kind: { $case: 'program', value: { text: '', parameters: [{ name: 'p', value: Buffer.alloc(0) }] } },
      },
      { session: 1 },
      /"p" cannot be read: a value without a kind/,
    ],
  ])('rejects a request %s as a protocol error, and stays open', async (_, request, rest, message) => {
    handler.respond = () => COMMITTED
    const stream = open()
    stream.call.write(frame([request], { hello: HELLO, ...rest }))
    await until(() => expect(stream.frames).toHaveLength(1))
    expect(stream.frames[0]![0]).toMatchObject({
      number: request.number,
      kind: { value: { code: 'protocol_error', message: expect.stringMatching(message), unknown: false } },
    })
    expect(handler.asked).toEqual([])
    stream.call.write(frame([program(2, '')], { session: 1 }))
    await until(() => expect(stream.frames).toHaveLength(2))
  })

  test('closes with an error if the first frame has no hello', async () => {
    const stream = open()
    stream.call.write(frame([program(1, '')], { session: 1 }))
    await until(() => expect(stream.end).not.toBeNull())
    expect(stream.end).toEqual({
      code: status.INVALID_ARGUMENT,
      details: 'the first frame of a session has no hello.',
    })
    expect(handler.asked).toEqual([])
  })

  test('closes on a protocol version mismatch, with an error that names both versions', async () => {
    const stream = open()
    stream.call.write(frame([], { hello: { protocolVersion: 2 } }))
    await until(() => expect(stream.end).not.toBeNull())
    expect(stream.end).toEqual({
      code: status.FAILED_PRECONDITION,
      details: 'this node speaks version 1 of the client protocol, not 2.',
    })
  })

  test('closes with an error on a malformed frame, and the node keeps serving', async () => {
    const raw = new Client(address, credentials.createInsecure())
    const asIs = (bytes: Buffer) => bytes
    const call = raw.makeBidiStreamRequest(StoreService.session.path, asIs, asIs)
    const ended = new Promise<ServiceError>((resolve) => call.on('error', (error) => resolve(error as ServiceError)))
    call.on('data', () => undefined)
    call.write(Buffer.from('not a frame at all'))
    expect(await ended).toMatchObject({
      code: status.INVALID_ARGUMENT,
      details: expect.stringMatching(/^a frame cannot be decoded: /),
    })
    raw.close()
    handler.respond = () => COMMITTED
    const stream = open()
    stream.call.write(frame([program(1, '')], { hello: HELLO, session: 1 }))
    await until(() => expect(stream.frames).toHaveLength(1))
  })

  describe('with requests that cannot be decoded', () => {
    const tooLarge = rawProgram(rawList(100, rawList(5_000, RAW_EMPTY_LIST)))
    const tooLong = rawProgram(rawList(limits.elementsMax + 1, RAW_EMPTY_LIST))
    const tooDeep = rawProgram(nestedList(limits.valueNestingMax + 1))
    const cutOff = rawProgram(rawList(3, RAW_NULL)).subarray(0, -2)
    const inside = Buffer.concat([Buffer.of(TAG.programParameter), varint(100), Buffer.of(1)])
    const kindless = rawProgram(Buffer.alloc(0))
    const many = Buffer.concat(
      Array.from({ length: limits.programTokensMax + 1 }, (_, index) => {
        const name = part(TAG.parameterName, Buffer.from(`p${index}`))
        return part(TAG.programParameter, name, part(TAG.parameterValue, RAW_NULL))
      }),
    )

    test('rejects each one as not executed, and serves the valid requests in the same frame', async () => {
      handler.respond = () => COMMITTED
      const fine = rawProgram(rawList(3, RAW_NULL))
      const programs = [fine, tooLarge, tooDeep, fine, cutOff, inside, kindless, many, fine, tooLong]
      const stream = openRaw(address)
      stream.call.write(rawFrame(...programs.map((one, index) => rawRequest(index + 1, one))))
      await until(() => expect(stream.responses()).toHaveLength(programs.length))
      const failures = stream.responses().map(({ number, kind }) => {
        if (kind?.$case !== 'failed') return kind?.$case
        const { code, message, unknown } = kind.value
        expect(unknown).toBe(false)
        return `${number} ${code}: ${message}`
      })
      expect(failures).toEqual([
        'committed',
        expect.stringMatching(
          /^2 limit_exceeded: the size of the parameters, \d+ bytes or more, exceeds parametersBytesMax, which is 3145728$/,
        ),
        '3 limit_exceeded: the nesting of the parameter $p, 32 levels or more, exceeds valueNestingMax, which is 31',
        'committed',
        expect.stringMatching(/^5 protocol_error: the program cannot be decoded: /),
        expect.stringMatching(/^6 protocol_error: the program cannot be decoded: /),
        '7 protocol_error: the parameter "p" cannot be read: a value without a kind.',
        '8 protocol_error: a request has more parameters than any program can use.',
        'committed',
        '10 limit_exceeded: the parameter $p with 100001 elements or more exceeds elementsMax, which is 100000',
      ])
      expect(handler.asked.map(({ request }) => request.number)).toEqual([1, 4, 9])
      stream.close()
    })

    test("closes if a request's number cannot be read", async () => {
      const stream = openRaw(address)
      stream.call.write(rawFrame(rawRequest(1, rawProgram(RAW_NULL)), Buffer.of(TAG.requestNumber, 255)))
      await until(() => expect(stream.end()).toMatchObject({ code: status.INVALID_ARGUMENT }))
      expect(stream.end()?.details).toMatch(/^a frame cannot be decoded: /)
      stream.close()
    })
  })

  test('closes with an error if a frame has too many requests', async () => {
    const stream = openRaw(address)
    const requests = Buffer.alloc(2 * (LIMITS.clientFrameRequestsMax + 1), part(TAG.frameRequest, Buffer.alloc(0)))
    stream.call.write(Buffer.concat([rawFrame(), requests]))
    await until(() =>
      expect(stream.end()).toEqual({
        code: status.INVALID_ARGUMENT,
        details: 'a frame cannot be decoded: it has more than 100000 requests.',
      }),
    )
    expect(handler.asked).toEqual([])
    stream.close()
  })

  test('accepts a list, a map and a string of the maximum size', async () => {
    handler.respond = () => COMMITTED
    const { elementsMax, parametersBytesMax } = limits
    const ints = Array.from({ length: elementsMax }, (_, index) => BigInt(index))
    const map = new Map(ints.map((int) => [String(int + 1_000_000n), null]))
    const text = 'é'.repeat(parametersBytesMax / 2 - 10)
    const { call } = open()
    const kinds = [ints, map, text].map((value, index) => {
      const parameters = [{ name: 'v', value: encodeValue(value) }]
      return { number: index + 1, timeoutMs: 0, kind: { $case: 'program' as const, value: { text: '', parameters } } }
    })
    call.write(frame(kinds, { hello: HELLO, session: 1 }))
    await until(() => expect(handler.asked).toHaveLength(3))
    for (const [index, value] of [ints, map, text].entries()) {
      const { kind } = handler.asked[index]!.request
      if (kind.type === 'program') expect(equalValues(kind.parameters.get('v')!, value)).toBe(true)
    }
  })

  test('responds with overloaded when too many requests are in flight', async () => {
    const stream = open()
    const many = Array.from({ length: LIMITS.clientRequestsMax + 1 }, (_, index) => program(index + 1, ''))
    stream.call.write(frame(many, { hello: HELLO, session: 1 }))
    await until(() => expect(stream.frames).toHaveLength(1))
    expect(stream.frames[0]).toMatchObject([
      { number: many.length, kind: { value: { code: 'overloaded', unknown: false, retryAfterMs: 100 } } },
    ])
    expect(handler.asked).toHaveLength(LIMITS.clientRequestsMax)
  })

  test('stops reading requests until a slow client reads its responses', async () => {
    const large: Response = { type: 'aborted', value: 'x'.repeat(1_000_000), reads: new Map() }
    handler.respond = () => large
    const stream = open()
    stream.call.write(frame([program(1, '')], { hello: HELLO, session: 1 }))
    await until(() => expect(stream.frames).toHaveLength(1))
    stream.call.pause()
    for (let number = 2; number <= 100; number++) stream.call.write(frame([program(number, '')], { session: 1 }))
    // Wait until the server stops reading requests. We assume that it has stopped once 50 consecutive polls find no new
    // request.
    let before = 0
    let turns = 0
    await until(() => {
      turns = handler.asked.length === before ? turns + 1 : 0
      before = handler.asked.length
      expect(turns).toBeGreaterThan(50)
    })
    expect(handler.asked.length).toBeGreaterThan(1)
    expect(handler.asked.length).toBeLessThan(60)
    stream.call.resume()
    await until(() => expect(stream.frames.flat().length).toBe(100))
  })

  test('asks the client to retry when its response backlog is full, and stays open', async () => {
    const large: Response = { type: 'aborted', value: 'x'.repeat(1_000_000), reads: new Map() }
    handler.respond = () => large
    const stream = open()
    const programs = Array.from({ length: 100 }, (_, index) => program(index + 1, ''))
    stream.call.write(frame(programs, { hello: HELLO, session: 1 }))
    await until(() => expect(stream.frames.flat().length).toBe(100))
    const kinds = stream.frames.flat().map(({ kind }) => kind?.$case)
    expect(kinds.filter((kind) => kind === 'aborted')).toHaveLength(67)
    const again = stream.frames.flat().find(({ kind }) => kind?.$case === 'redirect')
    expect(again?.kind?.value).toMatchObject({ address: '', proposed: true })
    expect(stream.end).toBeNull()
  })

  test('answers pending requests after the client half-closes the stream', async () => {
    const stream = open()
    stream.call.write(frame([program(1, '')], { hello: HELLO, session: 1 }))
    stream.call.end()
    await until(() => expect(handler.asked).toHaveLength(1))
    expect(stream.end).toBeNull()
    handler.asked[0]!.respond(COMMITTED)
    await until(() => expect(stream.end).toEqual({ code: status.OK, details: 'OK' }))
    expect(stream.frames.flat()).toHaveLength(1)
  })

  test('ignores late responses after the client cancels the stream', async () => {
    const stream = open()
    stream.call.write(frame([program(1, '')], { hello: HELLO, session: 1 }))
    await until(() => expect(handler.asked).toHaveLength(1))
    stream.call.cancel()
    await until(() => expect(stream.end?.code).toBe(status.CANCELLED))
    handler.asked[0]!.respond(COMMITTED)
    handler.respond = () => COMMITTED
    const other = open()
    other.call.write(frame([program(1, '')], { hello: HELLO, session: 1 }))
    await until(() => expect(other.frames).toHaveLength(1))
  })
})
