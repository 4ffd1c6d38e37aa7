import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connect, DecreeError } from '../../client/index.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { CLIENT, run } from '../support/commands.ts'
import { type ForeignServerKind, type Listening, listen } from '../support/foreign-servers.ts'

/**
 * The client timeout. Even on a busy machine, it must be long enough for the client to detect what kind of server it
 * has connected to.
 */
const TIMEOUT = '1500ms'
const NOT_A_NODE = 'cannot be reached: the server is not a Decree node'
const HANGS_UP =
  'cannot be reached: the server closed the connection without responding: it is stopping, or is not a Decree node'
const OTHER_GRPC =
  "does not speak this client's version of the protocol: The server does not implement the method /decree.v1.Store/Session"

/** Servers that are not Decree nodes, and the errors that the client should report for each. */
const FOREIGN_SERVERS: readonly (readonly [
  ForeignServerKind,
  code: string,
  programMessage: string,
  statusMessage: string,
])[] = [
  ['http', 'unreachable', NOT_A_NODE, 'the server is not a Decree node'],
  ['silent', 'unreachable', 'did not answer', 'no answer within 1500 ms'],
  ['garbage', 'unreachable', NOT_A_NODE, 'the server is not a Decree node'],
  ['greeting', 'unreachable', NOT_A_NODE, 'the server is not a Decree node'],
  ['hangs up', 'unreachable', HANGS_UP, 'the server closed the connection without responding'],
  ['tls', 'unreachable', HANGS_UP, 'the server closed the connection without responding'],
  ['grpc', 'version_mismatch', OTHER_GRPC, 'the server at this address is not a compatible Decree node'],
]

describe('a client pointed at something other than a Decree node', () => {
  it.each(FOREIGN_SERVERS)(
    'exits in time and explains why (%s)',
    async (stranger, code, programMessage, statusMessage) => {
      const { address, close } = await listen(stranger)
      try {
        const ask = (...args: readonly string[]) => run(CLIENT, ['--server-ip', address, '--timeout', TIMEOUT, ...args])
        const [write, status] = await Promise.all([ask('--json', '-e', 'put "k" "v";'), ask('status')])
        expect({ status: write.status, stderr: write.stderr }).toEqual({ status: 1, stderr: '' })
        const answer = JSON.parse(write.stdout) as { readonly message: string }
        expect(answer).toMatchObject({ status: 'error', code, outcome: 'none' })
        expect(answer.message).toContain(`${address} ${programMessage}`)
        expect(answer.message).not.toMatch(/\n/)
        expect({ status: status.status, stderr: status.stderr }).toEqual({ status: 1, stderr: '' })
        expect(status.stdout).toContain(`${address}  unreachable: ${statusMessage}`)
      } finally {
        close()
      }
    },
  )

  it('exits in time and reports a refused connection on standard error', async () => {
    const [address = ''] = await freeAddresses(1)
    const { status, stdout, stderr } = await run(CLIENT, [
      '--server-ip',
      address,
      '--timeout',
      TIMEOUT,
      '-e',
      'get "k";',
    ])
    expect({ status, stdout }).toEqual({ status: 1, stdout: '' })
    // Check only the last line of stderr, because the earlier lines are progress messages.
    expect(stderr.trimEnd().split('\n').at(-1)).toBe(
      `error: no server answered within 1500 ms: ${address} cannot be reached: connection refused`,
    )
  })

  it('reports an unknown host', async () => {
    const args = ['--server-ip', 'no-such-host.invalid', '--timeout', '2s', '-e', 'get "k";']
    const { status, stderr } = await run(CLIENT, args)
    expect(status).toBe(1)
    expect(stderr).toContain('no-such-host.invalid:50051 cannot be reached: unknown host')
  })
})

describe('a client given both Decree nodes and other servers', () => {
  let cluster: ProcessCluster
  const others: Listening[] = []

  beforeAll(async () => {
    cluster = await ProcessCluster.start(1, [])
    for (const stranger of ['http', 'silent', 'garbage', 'hangs up', 'tls'] as const)
      others.push(await listen(stranger))
  })

  afterAll(async () => {
    for (const { close } of others) close()
    await cluster.stop()
  })

  it('finds the nodes', async () => {
    const servers = [...others.map(({ address }) => address), ...cluster.addresses]
    const db = await connect({ servers, timeoutMs: 20_000 })
    await db.put('k', 'v', { timeoutMs: 20_000 })
    expect(await db.get('k')).toBe('v')
    await db.close()
  })

  it('rejects each invalid library argument with a one-sentence explanation', async () => {
    const [address = ''] = cluster.addresses
    const db = await connect(address)
    const any = (value: unknown) => value as never
    const cases: readonly (readonly [() => Promise<unknown>, string])[] = [
      [() => connect(any(undefined)), 'the argument of connect must be an object, not undefined'],
      [() => connect(any(null)), 'the argument of connect must be an object, not null'],
      [() => connect(any([address, 7])), 'servers[1] is a number; it must be an address'],
      [
        () => connect(any({ servers: undefined })),
        'servers is undefined; it must be an address or a list of addresses',
      ],
      [() => connect({ servers: any([5]) }), 'servers[0] is a number; it must be an address'],
      [() => connect({ servers: [] }), 'no server address was specified'],
      [() => connect('http://x'), '"http://x" is not a node address: use ip or ip:port.'],
      [
        () => connect({ servers: address, timeoutMs: any('5s') }),
        'timeoutMs is "5s"; it must be a number of milliseconds above 0',
      ],
      [() => db.run(any(null)), 'a program must be text or a template'],
      [() => db.run('get "k";', any(null)), 'the parameters must be an object, not null'],
      [() => db.run('get "k";', any(5)), 'the parameters must be an object, not a number'],
      [() => db.run('get "k";', { 'a-b': 1 }), '"a-b" is not a valid parameter name: use letters, digits and _'],
      [() => db.get(any(undefined)), '$key is undefined; use null for a missing value'],
      [() => db.get('k', any(null)), 'the options must be an object, not null'],
      [() => db.get('k', { timeoutMs: Number.NaN }), 'timeoutMs is NaN; it must be a number of milliseconds above 0'],
      [() => db.get('k', { signal: any({}) }), 'signal is an object; it must be an AbortSignal'],
      [
        () =>
          db.put(
            'k',
            any(() => 1),
          ),
        '$value is a function',
      ],
      [() => db.put('k', Number.NaN), '$value is NaN'],
    ]
    for (const [call, message] of cases) {
      const error: unknown = await call().catch((thrown: unknown) => thrown)
      expect(error).toBeInstanceOf(DecreeError)
      expect(error).toMatchObject({ code: 'invalid_argument', outcome: 'none', message })
    }
    expect(await db.get('k')).toBe('v')
    await db.close()
  })
})
