import { afterEach, describe, expect, test, vi } from 'vitest'
import { readPage, tableRows } from '../test/docs/blocks.ts'
import { administer } from './admin.ts'
import { parseAddresses } from './arguments.ts'
import { type ConnectOptions, connect } from './connect.ts'
import type { ServerEvent } from './session/server-listener.ts'
import { closeAll, failure, join, serve } from './testing/connections.ts'
import { committed, programs, type ReceivedRequest } from './testing/fake-server.ts'
import { wireOf } from './testing/wire.ts'

const WAIT = { timeout: 10_000, interval: 10 }

afterEach(async () => {
  vi.unstubAllEnvs()
  await closeAll()
})

test('addresses may be separated by commas or spaces, and may omit the port', () => {
  expect(parseAddresses(['127.0.0.1,127.0.0.2:7', 'node-3.example 127.0.0.1'])).toEqual([
    '127.0.0.1:50051',
    '127.0.0.2:7',
    'node-3.example:50051',
  ])
})

test('IPv6 addresses need brackets only if they have a port', () => {
  expect(parseAddresses(['::1', '[fe80::1]:7'])).toEqual(['[::1]:50051', '[fe80::1]:7'])
})

test.each(['a:b', '127.0.0.1:0', '127.0.0.1:65536', 'http://x', ''])('%j is rejected as an address', (text) => {
  expect(() => parseAddresses([text])).toThrow(expect.objectContaining({ code: 'invalid_argument' }))
})

describe('connect without the servers option', () => {
  test('reads the addresses and token from the environment', async () => {
    const server = await serve()
    server.token = 'secret'
    vi.stubEnv('DECREE_SERVER_IP', server.address)
    vi.stubEnv('DECREE_TOKEN', 'secret')
    const unset = { token: undefined } as object
    for (const connecting of [connect(), connect({ timeoutMs: 4_000 }), connect(unset)])
      await (await connecting).close()
    expect(await failure(connect({ token: 'another' }))).toMatchObject({ code: 'not_allowed' })
    expect(await failure(connect(server.address))).toMatchObject({ code: 'not_allowed' })
  })

  test('rejects a misspelled option instead of ignoring it', async () => {
    const message = 'there is no option server; did you mean servers?'
    expect(await failure(connect({ server: '127.0.0.1' } as object))).toMatchObject({
      code: 'invalid_argument',
      message,
    })
  })

  test.each([
    ['DECREE_SERVER_PI', '127.0.0.1', 'DECREE_SERVER_PI in the environment is unknown; did you mean DECREE_SERVER_IP?'],
    ['DECREE_SERVER_IP', 'http://x', '"http://x" is not a node address: use ip or ip:port.'],
    ['DECREE_TLS_CERT', 'a.pem', /^DECREE_TLS_CA is missing/],
    ['DECREE_TLS_CA', 'nowhere.pem', /^DECREE_TLS_CA.*nowhere\.pem/],
  ])('rejects an invalid %s, as does administer', async (name, value, message) => {
    vi.stubEnv(name, value)
    const expected = { code: 'invalid_argument', message: expect.stringMatching(message) }
    expect(await failure(connect())).toMatchObject(expected)
    expect(() => administer()).toThrow(expect.objectContaining(expected))
  })
})

type OtherOptions = Omit<ConnectOptions, 'servers'>

test.each(
  Object.entries({
    'as an option': (servers: string, options: OtherOptions) => connect({ servers, ...options }),
    'as a string': (servers: string, options: OtherOptions) => connect(servers, options),
    'as a list': (servers: string, options: OtherOptions) => connect([servers], options),
    'in the environment': (servers: string, options: OtherOptions) => {
      vi.stubEnv('DECREE_SERVER_IP', servers)
      return connect(options)
    },
  }),
)('connect takes every documented option if the servers are given %s', async (_, open) => {
  const server = await serve(programs(() => {}))
  server.token = 'secret'
  const options: Required<OtherOptions> = {
    timeoutMs: 10_000,
    callTimeoutMs: 17,
    tls: undefined,
    token: () => 'secret',
    signal: new AbortController().signal,
    onServer: vi.fn(),
    noteWarnings: false,
  }
  const documented = tableRows(readPage('docs/reference/library.md'), '`connect`').map(([name]) => name)
  expect(documented).toEqual(['servers', ...Object.keys(options)].map((name) => `\`${name}\``))
  const db = await open(server.address, options)
  expect(options.onServer).toHaveBeenCalledWith({ status: 'found', address: server.address })
  // The signal would cancel the call before the default deadline.
  expect((await failure(db.get('k', { signal: AbortSignal.timeout(4_000) }))).code).toBe('timeout')
  await db.close()
  expect((await failure(open(server.address, { signal: AbortSignal.abort() }))).code).toBe('cancelled')
  expect((await failure(open(server.address, { tls: { ca: 'nowhere.pem' } }))).message).toContain('nowhere.pem')
})

test('onServer is called once when a server is lost and once when it returns', async () => {
  const server = await serve()
  const events: ServerEvent[] = []
  const db = await connect({ servers: server.address, onServer: (event) => events.push(event) })
  server.stop()
  await vi.waitUntil(() => events.length === 2, WAIT)
  expect(await failure(db.run('', {}, { timeoutMs: 300 }))).toMatchObject({ code: 'timeout' })
  await serve(undefined, server.address)
  await db.run('')
  const { address } = server
  const error = expect.objectContaining({ code: 'unreachable' })
  expect(events).toEqual([
    { status: 'found', address },
    { status: 'lost', address, error },
    { status: 'found', address },
  ])
  await db.close()
})

describe('closing a connection', () => {
  test('waits for calls in progress and rejects new calls', async () => {
    const received: ReceivedRequest[] = []
    const db = await join(await serve(programs((one) => received.push(one))))
    const call = db.change('k', () => 1)
    await vi.waitUntil(() => received.length === 1, WAIT)
    const closing = db.close({ timeoutMs: 10_000 })
    expect(await failure(db.get('k'))).toMatchObject({ code: 'closed', outcome: 'none' })
    received[0]?.reply(committed({}, wireOf({ $case: 'int', value: 0n })))
    // `change` now sends its second request. Although the connection is closing, this request is allowed because it
    // belongs to a call in progress.
    await vi.waitUntil(() => received.length === 2, WAIT)
    received[1]?.reply(committed({}))
    expect(await call).toBe(1)
    await closing
  })

  test('stops waiting at the timeout', async () => {
    const db = await join(await serve(programs(() => {})))
    const call = failure(db.get('k'))
    await db.close({ timeoutMs: 20 })
    expect(await call).toMatchObject({ code: 'closed' })
  })
})

describe('a token callback', () => {
  test('is called again when the cluster rejects the token during a call', async () => {
    const server = await serve()
    server.token = 'first'
    let token = 'first\n'
    const db = await connect({ servers: server.address, token: async () => token })
    await db.put('k', 1)
    server.token = 'second'
    expect(await failure(db.put('k', 2))).toMatchObject({ code: 'not_allowed', outcome: 'none' })
    token = 'second'
    await Promise.all([db.put('k', 2), db.get('k')])
    await db.close()
  })

  test('is called periodically even while the token is valid', async () => {
    const server = await serve()
    const token = vi.fn(() => 'first')
    const db = await connect({ servers: server.address, token })
    await db.put('k', 1)
    expect(token).toHaveBeenCalledOnce()
    const late = performance.now() + 11_000
    const clock = vi.spyOn(performance, 'now').mockReturnValue(late)
    token.mockReturnValue('second')
    const call = db.put('k', 2)
    clock.mockRestore()
    await call
    // A session is tied to one token, so the first write with the new token opens a second session.
    await vi.waitUntil(async () => (await db.put('k', 3)) && server.opened === 2, WAIT)
    await db.close()
  })

  test('has its error included in the failure of a rejected call', async () => {
    const server = await serve()
    const token = vi.fn(() => 'first')
    const db = await connect({ servers: server.address, token })
    server.token = 'second'
    token.mockImplementation(() => {
      throw new Error('the vault is sealed')
    })
    const message = expect.stringMatching(/not valid.*the vault is sealed/)
    expect(await failure(db.get('k'))).toMatchObject({ code: 'not_allowed', message })
    await db.close()
    await expect(connect({ servers: server.address, token })).rejects.toThrow('the vault is sealed')
    expect(await failure(connect({ servers: server.address, token: () => undefined as never }))).toMatchObject({
      code: 'invalid_argument',
    })
  })
})
