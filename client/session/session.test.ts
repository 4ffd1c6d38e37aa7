import { setImmediate as nextTurn } from 'node:timers/promises'
import { status } from '@grpc/grpc-js'
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { freeAddress } from '../../proto/testing/addresses.ts'
import { connect } from '../connect.ts'
import { program } from '../program/program.ts'
import { closeAll, failure, join, serve } from '../testing/connections.ts'
import {
  type Behaviour,
  committed,
  defaultBehaviour,
  failed,
  programs,
  redirect,
  SESSION,
  text,
} from '../testing/fake-server.ts'
import { wireOf } from '../testing/wire.ts'

afterEach(closeAll)

describe('results', () => {
  test('a committed transaction returns its revision, its reads in order and its value', async () => {
    const reads = { a: text('AAA'), b: wireOf({ $case: 'int', value: 2n }) } as const
    const db = await join(await serve(programs(({ reply }) => reply(committed(reads, text('v'), 9)))))
    const result = await db.run('get "a"; get "b"; return "v";')
    expect(result).toEqual({
      status: 'committed',
      revision: 9n,
      reads: new Map<string, unknown>([
        ['a', 'AAA'],
        ['b', 2],
      ]),
      value: 'v',
      complete: true,
    })
  })

  test('an abort is returned rather than thrown', async () => {
    const server = await serve(
      programs(({ reply }) => reply({ $case: 'aborted', value: { value: text('short'), reads: [] } })),
    )
    const db = await join(server)
    expect(await db.run('abort "short";')).toEqual({ status: 'aborted', value: 'short', reads: new Map() })
  })

  test('a program error is thrown with its code and position', async () => {
    const server = await serve(
      programs(({ reply }) => {
        const value = {
          code: 'syntax_error',
          message: 'expected ";"',
          unknown: false,
          position: { line: 1, column: 8 },
          retryAfterMs: 0,
        }
        reply({ $case: 'failed', value })
      }),
    )
    const error = await failure((await join(server)).run('get "a"'))
    expect(error).toMatchObject({
      code: 'syntax_error',
      message: 'expected ";"',
      outcome: 'none',
      retryable: false,
      position: { line: 1, column: 8 },
    })
  })

  test('get, put and delete are programs with parameters', async () => {
    const server = await serve(programs(({ reply }) => reply(committed({ k: text('held') }, undefined, 4))))
    const db = await join(server)
    expect(await db.get('k')).toBe('held')
    expect(await db.put('k', 1)).toEqual({ revision: 4n })
    expect(await db.delete('k')).toEqual({ revision: 4n, existed: false })
    expect(server.programs.map(({ kind }) => kind?.$case === 'program' && kind.value)).toEqual([
      { text: 'get $key;', parameters: [{ name: 'key', value: text('k') }] },
      {
        text: 'put $key $value;',
        omitReads: true,
        parameters: [
          { name: 'key', value: text('k') },
          { name: 'value', value: wireOf({ $case: 'int', value: 1n }) },
        ],
      },
      {
        text: 'existed = exists $key; delete $key; return existed;',
        omitReads: true,
        parameters: [{ name: 'key', value: text('k') }],
      },
    ])
  })

  test('a response or value of an unknown type is a protocol error', async () => {
    const strange = programs(({ reply }) => reply(undefined as never))
    const db = await join(await serve(strange))
    expect(await failure(db.run('put "a" 1;'))).toMatchObject({ code: 'protocol_error', outcome: 'unknown' })
    const valueless = await join(await serve(programs(({ reply }) => reply(committed({}, wireOf(undefined))))))
    expect(await failure(valueless.run('put "a" 1;'))).toMatchObject({ code: 'protocol_error', outcome: 'unknown' })
  })
})

describe('frames', () => {
  test('calls made in the same event loop turn are sent in one frame', async () => {
    const server = await serve()
    const db = await join(server)
    await db.put('n', 0)
    const before = server.frames.length
    await Promise.all(Array.from({ length: 100 }, (_, n) => db.run(program`put "n" ${n};`)))
    expect(server.frames.length - before).toBe(1)
    expect(server.frames.at(-1)?.requests).toHaveLength(100)
  })

  test('requests are split into frames of at most 1 MiB', async () => {
    const server = await serve()
    const db = await join(server)
    await db.put('k', 0)
    const before = server.frames.length
    const value = 'x'.repeat(300 * 1024)
    await Promise.all(Array.from({ length: 10 }, () => db.put('k', value)))
    const sizes = server.frames.slice(before).map(({ requests }) => requests.length)
    expect(sizes).toEqual([3, 3, 3, 1])
  })

  test('only the first frame contains hello, and sequence numbers and acked keep growing across sessions', async () => {
    const server = await serve()
    const db = await join(server)
    await db.run('')
    for (let call = 0; call < 3; call++) await db.put('a', call)
    expect(
      server.frames.map(({ hello, session, acked, requests }) => ({
        hello,
        session,
        acked,
        numbers: requests.map(({ number }) => number),
      })),
    ).toEqual([
      {
        hello: { protocolVersion: 1, knownRestore: { revision: 0, cluster: '', replaced: [] } },
        session: 0,
        acked: 1,
        numbers: [1],
      },
      // The client may send this frame before or after it receives the response to request 1.
      { hello: undefined, session: 0, acked: expect.toBeOneOf([1, 2]), numbers: [2] },
      { hello: undefined, session: 0, acked: 3, numbers: [3] },
      { hello: undefined, session: SESSION, acked: 4, numbers: [4] },
      { hello: undefined, session: SESSION, acked: 5, numbers: [5] },
      { hello: undefined, session: SESSION, acked: 6, numbers: [6] },
    ])
  })

  test('acked does not advance past the oldest unsettled call', async () => {
    let respondToFirst = () => {}
    const server = await serve(
      programs(({ request, reply }) => {
        const respond = () => reply(committed({}))
        if (request.number === 2) respondToFirst = respond
        else respond()
      }),
    )
    const db = await join(server)
    const first = db.run('')
    await db.run('')
    await db.run('')
    expect(server.frames.at(-1)?.acked).toBe(2)
    respondToFirst()
    await first
    await db.run('')
    expect(server.frames.at(-1)?.acked).toBe(5)
  })

  test('at most 4,096 requests are in flight', async () => {
    // Stop the clock, so that no call times out on a slow machine.
    vi.useFakeTimers({ toFake: ['performance'] })
    onTestFinished(() => void vi.useRealTimers())
    const held: (() => void)[] = []
    const server = await serve(programs(({ reply }) => void held.push(() => reply(committed({})))))
    const db = await join(server)
    const calls = Promise.allSettled(Array.from({ length: 4_100 }, () => db.run('')))
    // Each response makes room for one request. Any excess requests would arrive in the same frame.
    for (let responses = 0; responses <= 4; responses += 1) {
      if (responses > 0) held.shift()!()
      while (held.length < 4_096) await nextTurn()
      expect(held.length).toBe(4_096)
    }
    await db.close()
    expect((await calls).filter((call) => call.status === 'fulfilled')).toHaveLength(4)
  })

  test('the client rejects a request that is too large to send', async () => {
    const db = await join(await serve())
    const error = await failure(db.put('k', new Uint8Array(8 * 1024 * 1024)))
    expect(error).toMatchObject({ code: 'limit_exceeded', outcome: 'none' })
  })
})

describe('connecting', () => {
  test("fails with unreachable at the deadline, and reports each server's error", async () => {
    const nobody = await freeAddress()
    const error = await failure(connect({ servers: nobody, timeoutMs: 200 }))
    expect(error).toMatchObject({ code: 'unreachable', outcome: 'none' })
    expect(error.message).toContain(`${nobody} cannot be reached: connection refused`)
  })

  test('succeeds even if there is no leader', async () => {
    const db = await join(await serve(({ reply }) => reply(redirect(''))))
    expect(await failure(db.run('put "a" 1;', {}, { timeoutMs: 1_000 }))).toMatchObject({
      code: 'timeout',
      outcome: 'none',
    })
  })

  test('fails all waiting calls if a session cannot be opened, and tries again on the next call', async () => {
    const reject: Behaviour = ({ reply }) => reply(failed('version_mismatch', 'version 2 only'))
    const server = await serve(reject)
    const db = await join(server)
    const failures = await Promise.all([1, 2, 3].map((value) => failure(db.put('a', value))))
    expect(failures.map(({ code }) => code)).toEqual(['version_mismatch', 'version_mismatch', 'version_mismatch'])
    expect(server.opened).toBe(1)
    server.behave = defaultBehaviour
    await db.put('a', 1)
    expect(server.opened).toBe(2)
  })

  test('fails with version_mismatch or protocol_error if the server is incompatible', async () => {
    const newer = await serve(({ reject }) => reject(status.FAILED_PRECONDITION, 'version 2 only'))
    expect(await failure(connect(newer.address))).toMatchObject({ code: 'version_mismatch' })
    const strict = await serve(({ reject }) => reject(status.INVALID_ARGUMENT, 'no hello'))
    expect(await failure(connect(strict.address))).toMatchObject({ code: 'protocol_error' })
    const rejecting = await serve(({ reply }) => reply(failed('version_mismatch', 'version 2 only')))
    const db = await join(rejecting)
    expect(await failure(db.run(''))).toMatchObject({ code: 'version_mismatch' })
  })

  test('rejects an invalid address', async () => {
    expect(await failure(connect('http://x'))).toMatchObject({ code: 'invalid_argument' })
  })
})

describe('closing', () => {
  test('fails pending calls with closed, rejects new calls and is idempotent', async () => {
    const db = await join(await serve(programs(() => {})))
    const call = failure(db.run('put "a" 1;'))
    await db.close()
    await db.close()
    expect(await call).toMatchObject({ code: 'closed' })
    expect(await failure(db.run(''))).toMatchObject({ code: 'closed', outcome: 'none' })
  })

  test('is triggered by `await using`', async () => {
    const db = await join(await serve())
    await db[Symbol.asyncDispose]()
    expect(await failure(db.run(''))).toMatchObject({ code: 'closed' })
  })
})
