import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect, createServer, type TLSSocket } from 'node:tls'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { runClient as run } from '../../testing/run-client.ts'
import { replaceFiles } from '../replace-files.ts'
import { UsageError } from '../usage.ts'

const DAY_MS = 86_400_000
const before = process.cwd()
let directory: string

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'decree-cert-'))
  process.chdir(directory)
})

afterEach(() => {
  vi.useRealTimers()
  process.chdir(before)
  rmSync(directory, { recursive: true })
})

/** Runs `client cert …`, which must succeed, and returns the lines that it prints. */
async function cert(...args: readonly string[]): Promise<readonly string[]> {
  const { status, stdout, stderr } = await run(['cert', ...args])
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
  return stdout.trimEnd().split('\n')
}

/** Runs `client cert …`, which must reject its arguments, and returns the error message. */
async function usageErrorOf(...args: readonly string[]): Promise<string> {
  const error: unknown = await run(['cert', ...args]).catch((thrown: unknown) => thrown)
  expect(error).toBeInstanceOf(UsageError)
  expect(error).toHaveProperty('status', 2)
  return (error as UsageError).message
}

const read = (name: string) => readFileSync(name, 'utf8')

/** Reads a certificate, its key and the CA certificate, and returns them as TLS options. */
const identity = (name: string, ca = 'ca.pem') => ({
  cert: read(`${name}.pem`),
  key: read(`${name}-key.pem`),
  ca: read(ca),
})

type Identity = ReturnType<typeof identity>

/** Performs a TLS handshake. Returns the verification result for each side's certificate: `ok` or an error code. */
async function handshake(server: Identity, client: Identity, servername = '127.0.0.1') {
  const verdict = ({ authorized, authorizationError }: TLSSocket) => {
    const error = authorizationError as unknown as Error | string | undefined
    return authorized ? 'ok' : error instanceof Error ? (error as NodeJS.ErrnoException).code : error
  }
  const listener = createServer({ ...server, requestCert: true, rejectUnauthorized: false })
  listener.listen(0, '127.0.0.1')
  await once(listener, 'listening')
  const { port } = listener.address() as AddressInfo
  const accepted = once(listener, 'secureConnection') as Promise<[TLSSocket]>
  const host = servername === '127.0.0.1' ? {} : { servername }
  const socket = connect({ ...client, ...host, host: '127.0.0.1', port, rejectUnauthorized: false })
  try {
    const [[peer]] = await Promise.all([accepted, once(socket, 'secureConnect')])
    const result = { serverIs: verdict(socket), clientIs: verdict(peer) }
    peer.destroy()
    return result
  } finally {
    socket.destroy()
    listener.close()
  }
}

describe('certificates issued by `client cert`', () => {
  test('authenticate both sides of client-to-node and node-to-node connections', async () => {
    await cert('init')
    await cert('node', '127.0.0.1', 'db1.example.org')
    await cert('client', 'alice')
    const node = identity('127.0.0.1')
    const named = identity('db1.example.org')
    const alice = identity('alice')
    const accepted = { serverIs: 'ok', clientIs: 'ok' }
    expect(await handshake(node, alice)).toEqual(accepted)
    expect(await handshake(node, named)).toEqual(accepted)
    expect(await handshake(named, node, 'db1.example.org')).toEqual(accepted)
  })

  test('are rejected for the wrong host name, the wrong purpose or an untrusted CA', async () => {
    await cert('init')
    await cert('node', '127.0.0.1', '127.0.0.2', 'db1')
    await cert('client', 'alice')
    const node = identity('127.0.0.1')
    const alice = identity('alice')
    const wrongName = { serverIs: 'ERR_TLS_CERT_ALTNAME_INVALID', clientIs: 'ok' }
    expect(await handshake(identity('127.0.0.2'), alice)).toEqual(wrongName)
    expect(await handshake(identity('db1'), alice, 'db2')).toEqual(wrongName)
    expect(await handshake(alice, node)).toEqual({ serverIs: 'INVALID_PURPOSE', clientIs: 'ok' })

    mkdirSync('other')
    process.chdir('other')
    await cert('init')
    await cert('client', 'alice')
    const stranger = identity('alice')
    const unknown = 'SELF_SIGNED_CERT_IN_CHAIN'
    expect(await handshake(node, stranger)).toEqual({ serverIs: unknown, clientIs: unknown })
    // During a CA rotation, both the old and the new CA are trusted.
    const both = `${node.ca}${stranger.ca}`
    expect(await handshake({ ...node, ca: both }, { ...stranger, ca: both })).toEqual({
      serverIs: 'ok',
      clientIs: 'ok',
    })
  })

  test("stay within Apple's validity limit, or come with a warning", async () => {
    await cert('init')
    const validDays = (name: string) => {
      const { validFrom, validTo } = new X509Certificate(read(`${name}.pem`))
      // Add one second, because `validTo` is inclusive.
      return (Date.parse(validTo) - Date.parse(validFrom) + 1_000) / DAY_MS
    }
    await cert('node', '127.0.0.1', '--days', '825')
    expect(validDays('127.0.0.1')).toBe(825)
    const { status, stderr } = await run(['cert', 'node', '127.0.0.1', '--days', '826'])
    expect({ status, stderr }).toEqual({
      status: 0,
      stderr: expect.stringMatching(/^warning: Safari .* at most 825 days; renew them with --days 825\.\n$/),
    })
    // The 825-day limit applies only to server certificates.
    await cert('client', 'alice', '--days', '826')
    expect(validDays('alice')).toBeGreaterThan(826)
  })

  test('are backdated by an hour, last the given number of days, and never outlive the CA', async () => {
    const start = Date.now() - 3_649 * DAY_MS
    vi.useFakeTimers({ now: start, toFake: ['Date'] })
    await cert('init')
    await cert('node', '127.0.0.1', '--days', '2')
    await cert('client', 'alice', '--days', '3650')
    const { validFrom, validTo } = new X509Certificate(read('127.0.0.1.pem'))
    const seconds = (ms: number) => Math.floor(ms / 1_000)
    expect(seconds(Date.parse(validFrom))).toBe(seconds(start - 3_600_000))
    expect(seconds(Date.parse(validTo))).toBe(seconds(start + 2 * DAY_MS))
    vi.useRealTimers()

    const node = identity('127.0.0.1')
    const alice = identity('alice')
    expect(await handshake(node, alice)).toEqual({ serverIs: 'CERT_HAS_EXPIRED', clientIs: 'ok' })
    await cert('node', '127.0.0.1')
    expect(await handshake(identity('127.0.0.1'), alice)).toEqual({ serverIs: 'ok', clientIs: 'ok' })
    const ends = ['ca', '127.0.0.1', 'alice'].map((name) => new X509Certificate(read(`${name}.pem`)).validTo)
    expect(new Set(ends).size).toBe(1)

    vi.useFakeTimers({ now: Date.now() + 2 * DAY_MS, toFake: ['Date'] })
    expect(await usageErrorOf('client', 'bob')).toMatch(
      /^ca\.pem expired on .*; make a new CA with `decree-client cert init` in/,
    )
  })

  test("list the node's addresses and have portable file names", async () => {
    await cert('init')
    const addresses = [
      '10.0.0.1',
      '10.0.0.1:50051',
      'DB1.example.org.:50052',
      '::1',
      '[2001:DB8::1]:70',
      '::ffff:1.2.3.4',
    ]
    await cert('node', ...addresses, '--name', 'lb.example.org,10.9.9.9', '--name', '::2')
    const names = readdirSync('.').filter((name) => !/^ca|-key\.pem$/.test(name))
    const more = 'DNS:lb.example.org, IP Address:10.9.9.9, IP Address:0:0:0:0:0:0:0:2'
    expect(names.map((name) => [name, new X509Certificate(read(name)).subjectAltName])).toEqual([
      ['0--1.pem', `IP Address:0:0:0:0:0:0:0:1, ${more}`],
      ['0--ffff-102-304.pem', `IP Address:0:0:0:0:0:FFFF:102:304, ${more}`],
      ['10.0.0.1.pem', `IP Address:10.0.0.1, ${more}`],
      ['2001-db8--1-70.pem', `IP Address:2001:DB8:0:0:0:0:0:1, ${more}`],
      ['db1.example.org-50052.pem', `DNS:db1.example.org, ${more}`],
    ])
    // This host name is too long for a common name, so the certificate gets no subject.
    const long = `${'a'.repeat(60)}.example.org`
    await cert('node', long)
    expect(new X509Certificate(read(`${long}.pem`)).subject).toBeFalsy()
  })
})

describe('client cert', () => {
  test('prints the files it wrote and how to use them', async () => {
    const files = (name: string) => expect.stringMatching(`^${name}.pem and ${name}-key.pem written, valid until 20`)
    expect(await cert('init')).toEqual([files('ca'), expect.stringContaining('keep ca-key.pem secret')])
    expect(await cert('node', '10.0.0.1')).toEqual([
      files('10.0.0.1'),
      'use: decree-server … --tls-cert 10.0.0.1.pem --tls-key 10.0.0.1-key.pem --tls-ca ca.pem',
    ])
    expect(await cert('node', '10.0.0.1', '10.0.0.2')).toEqual([
      files('10.0.0.1'),
      files('10.0.0.2'),
      'use: decree-server … --tls-cert ADDRESS.pem --tls-key ADDRESS-key.pem --tls-ca ca.pem',
    ])
    expect(await cert('client', 'alice')).toEqual([
      files('alice'),
      'use: decree-client --ca ca.pem --cert alice.pem --key alice-key.pem',
    ])
    const [line = ''] = await cert('client', 'alice', '--json')
    const expires = new Date(new X509Certificate(read('alice.pem')).validTo).toISOString()
    expect(JSON.parse(line)).toEqual({
      status: 'done',
      certificates: [{ certificate: 'alice.pem', key: 'alice-key.pem', expires }],
    })
  })

  test('renews both files, keeps the host names, and makes the key readable only by its owner', async () => {
    await cert('init')
    await cert('node', '::1', '--name', 'db1')
    const earlier = identity('0--1')
    await cert('node', '::1', '--name', 'db2,::1')
    const later = identity('0--1')
    expect(later.key).not.toBe(earlier.key)
    const certificate = new X509Certificate(later.cert)
    expect(certificate.serialNumber).not.toBe(new X509Certificate(earlier.cert).serialNumber)
    expect(certificate.subjectAltName).toBe('IP Address:0:0:0:0:0:0:0:1, DNS:db2, DNS:db1')
    expect(readdirSync('.')).toEqual(['0--1-key.pem', '0--1.pem', 'ca-key.pem', 'ca.pem'])
    const modes = ['0--1-key.pem', 'ca-key.pem'].map((name) => statSync(name).mode & 0o777)
    const mode = process.platform === 'win32' ? 0o666 : 0o600
    expect(modes).toEqual([mode, mode])
  })

  test('never overwrites a CA or an unrelated file', async () => {
    expect(await usageErrorOf('node', '10.0.0.1')).toBe(
      'there is no ca.pem here; change to the directory of your CA, or make one with `decree-client cert init`.',
    )
    await cert('init')
    await cert('client', 'web')
    const files = readdirSync('.').map((name) => [name, read(name)])
    expect(await usageErrorOf('init')).toBe(
      'ca.pem exists, and a CA is never replaced; make the new one in another directory.',
    )
    for (const name of ['ca', 'web-key']) {
      const why = `${name}.pem exists and is not a certificate of the client ${name}; choose another name.`
      expect(await usageErrorOf('client', name)).toBe(why)
    }
    expect(await usageErrorOf('node', '10.0.0.1', 'web')).toBe(
      'web.pem exists and is not a certificate of the node web; use another name or address of the node.',
    )
    expect(readdirSync('.').map((name) => [name, read(name)])).toEqual(files)

    await cert('client', 'b-key')
    expect(await usageErrorOf('client', 'b')).toBe(
      'b-key.pem exists and is not a private key of the client b; choose another name.',
    )
  })

  test('rejects a CA that is damaged or was created by another tool', async () => {
    await cert('init')
    await cert('client', 'web')
    const ca = read('ca.pem')
    const key = read('ca-key.pem')
    writeFileSync('ca-key.pem', read('web-key.pem'))
    expect(await usageErrorOf('client', 'a')).toBe('ca-key.pem is not the key of ca.pem; restore both from one backup.')
    writeFileSync('ca.pem', read('web.pem'))
    expect(await usageErrorOf('client', 'a')).toMatch(
      /^ca\.pem is not from `decree-client cert init`; sign with the tools of that CA/,
    )
    writeFileSync('ca.pem', ca.slice(0, 100))
    expect(await usageErrorOf('client', 'a')).toBe('ca.pem holds no certificate; restore it from a backup.')
    writeFileSync('ca.pem', ca)
    writeFileSync('ca-key.pem', key.slice(0, 100))
    expect(await usageErrorOf('client', 'a')).toMatch(/^ca-key\.pem holds no private key without a passphrase; /)
  })

  test.each([
    [
      ['node', '10.0.0.300'],
      '"10.0.0.300" is neither an IP address nor a host name; use one, such as 10.0.0.1 or db1.',
    ],
    [['node', 'a..b'], '"a..b" is neither an IP address nor a host name; use one, such as 10.0.0.1 or db1.'],
    [['node', 'a', '--name', '*'], '"*" is neither an IP address nor a host name; use one, such as 10.0.0.1 or db1.'],
    [['node', 'a/b'], 'cert node: "a/b" is not a node address: use ip or ip:port.'],
    [['node', ','], 'cert node takes the address of a node, such as 10.0.0.1 or db1:50052.'],
    [['node', 'a', '--days', '0'], '--days takes a whole number from 1 to 3650, not "0".'],
    [
      ['client', '../a'],
      /^"\.\.\/a" cannot be the name of a client: use at most 64 letters, digits and characters of /,
    ],
    [['client'], "missing required argument 'name'"],
    [['init', '-e', 'get "a";'], 'cert init does not run a program.'],
    [['init', '--param', 'a=1'], '--param cannot be used with cert init.'],
  ] as const)('rejects %j', async (args, message) => {
    expect(await usageErrorOf(...args)).toEqual(message instanceof RegExp ? expect.stringMatching(message) : message)
    expect(readdirSync('.')).toEqual([])
  })

  test('replaces neither file if one of them cannot be written', () => {
    writeFileSync('first', 'old')
    mkdirSync('second')
    const files = ['first', 'second'].map((path) => ({ path, content: 'new', mode: 0o600 }))
    expect(() => replaceFiles(files)).toThrow('it is a directory')
    expect(read('first')).toBe('old')
    expect(readdirSync('.')).toEqual(['first', 'second'])
  })
})
