import { once } from 'node:events'
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { connect as connectHttp2 } from 'node:http2'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect as connectTls, createSecureContext } from 'node:tls'
import { type ChannelCredentials, Client, type ServiceDefinition, type ServiceError, status } from '@grpc/grpc-js'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest'
import { credentialsOf } from '../../client/access.ts'
import type { CertificateSubject } from '../../client/cli/certificates/sign.ts'
import { serveClients } from '../../node/api/index.ts'
import { FakeHandler } from '../../node/api/testing/fixture.ts'
import { type ListenerTlsOptions, manageConnections, NodeServer } from '../../node/connections/index.ts'
import { CallerLoads } from '../../node/exec/index.ts'
import { serveForwarded } from '../../node/forward/index.ts'
import { grpcPeers } from '../../node/peer/index.ts'
import { NodeIdentity } from '../../node/tls/identity.ts'
import * as clientServices from '../../proto/gen/client.ts'
import * as peerServices from '../../proto/gen/decree/v1/peer.ts'
import * as storeServices from '../../proto/gen/decree/v1/store.ts'
import { credentialsFor, renewConnections } from '../../proto/transport/channel.ts'
import { type CertificateFiles, TestAuthority } from '../support/certificates.ts'
import { connect, PATIENCE_MS } from '../support/patience.ts'

const { ForwardFrame, ForwardService, PeerFrame, PeerService } = peerServices
const { StoreService } = storeServices
const DAY_MS = 86_400_000
const NODE: CertificateSubject = { type: 'node', hosts: ['127.0.0.1'] }
const ALICE: CertificateSubject = { type: 'client', name: 'alice' }

/** The paths of all gRPC methods. They come from the generated code, so that new methods are tested automatically. */
const METHODS = [clientServices, peerServices, storeServices].flatMap((module) =>
  Object.entries(module)
    .filter(([name]) => name.endsWith('Service'))
    .flatMap(([, service]) => Object.values(service as ServiceDefinition).map(({ path }) => path)),
)

describe('a node with TLS', () => {
  let directory: string
  let ours: TestAuthority
  let others: TestAuthority
  let alice: CertificateFiles
  let node: CertificateFiles
  let refused: string[]
  let address: string
  let ends: (() => void)[]
  let countClients: () => number
  let callers: CallerLoads
  const log = { info: vi.fn(), warn: vi.fn() }

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'decree-tls-'))
    ours = await TestAuthority.create(directory, 'ca')
    others = await TestAuthority.create(directory, 'other-ca')
    alice = await ours.certify('alice', ALICE)
  })

  afterAll(() => rmSync(directory, { recursive: true }))

  beforeEach(async () => {
    ends = []
    refused = []
    vi.clearAllMocks()
    node = await ours.certify('node', NODE)
  })

  afterEach(() => {
    for (const end of ends.reverse()) end()
  })

  async function serve(identity = new NodeIdentity(node, log), more: Partial<ListenerTlsOptions> = {}): Promise<void> {
    const protection = { identity, isOptional: false, certifiesClients: true, ...more }
    const server = new NodeServer()
    const peers = grpcPeers(server, undefined, !protection.isOptional)
    serveClients(server, new FakeHandler())
    serveForwarded(server, new FakeHandler())
    const onRejected = (_: string, why: string) => void refused.push(why)
    callers = new CallerLoads({ tokens: () => null, warn: log.warn, nowMs: () => 0, wallClockMs: () => Date.now() })
    countClients = manageConnections(server, 100, () => undefined, { ...protection, onRejected }, callers)
    address = `127.0.0.1:${await server.listen('127.0.0.1:0')}`
    const transport = peers(address, { received: () => {}, unreachable: () => {}, misbehaved: () => {} })
    ends.push(
      () => server.forceShutdown(),
      () => void transport.close(),
    )
  }

  function open(credentials: ChannelCredentials): Client {
    const client = new Client(address, credentials)
    ends.push(() => client.close())
    return client
  }

  /**
   * Sends one message, and returns the call's final status. With a null message, sends nothing and leaves the call
   * open.
   */
  function call(
    client: Client,
    path: string,
    message: Buffer | null = Buffer.alloc(0),
  ): Promise<Pick<ServiceError, 'code'>> {
    return new Promise((resolve) => {
      const same = (bytes: Buffer) => bytes
      const stream = client.makeBidiStreamRequest(path, same, same)
      stream.on('error', () => undefined)
      stream.on('status', resolve)
      stream.resume()
      if (message !== null) stream.end(message)
    })
  }

  it('rejects unauthenticated calls to every method of every service', async () => {
    await serve()
    const stranger = await others.certify('stranger', ALICE)
    const old = await ours.certify('old', ALICE, 1, Date.now() - 3 * DAY_MS)
    // Build the TLS context directly, because our client would reject the expired certificate before connecting.
    const expired = () => createSecureContext({ ca: read(old.ca), cert: read(old.cert), key: read(old.key) })
    const cases: readonly (readonly [string, ChannelCredentials])[] = [
      ['it does not use TLS', credentialsOf({})],
      ['it has no certificate', credentialsOf({ tls: { ca: ours.ca } })],
      ['its certificate is from an unknown authority', credentialsOf({ tls: { ...stranger, ca: ours.ca } })],
      ['its certificate has expired', credentialsFor({ tls: expired, token: null })],
    ]
    expect(METHODS.length).toBeGreaterThan(10)
    for (const [why, credentials] of cases) {
      const client = open(credentials)
      for (const path of METHODS) {
        const details = `this node refuses the connection: ${why}.`
        expect([path, await call(client, path)]).toMatchObject([path, { code: status.UNAUTHENTICATED, details }])
      }
      expect(refused.splice(0)).toEqual([why])
    }
  })

  it("reports its own CA's client certificates that expire soon or have expired", async () => {
    await serve()
    const issue = (by: TestAuthority, name: string, days: number) =>
      by.certify(name, { type: 'client', name }, days, Date.now() - 28 * DAY_MS)
    const clients = [
      alice,
      await issue(ours, 'soon', 30),
      await issue(ours, 'late', 1),
      await issue(others, 'foreign', 1),
    ]
    for (const { cert, key } of clients) {
      const tls = () => createSecureContext({ ca: read(ours.ca), cert: read(cert), key: read(key) })
      await call(open(credentialsFor({ tls, token: null })), StoreService.status.path)
    }
    expect(callers.status.callers.filter(({ kind }) => kind === 'certificate')).toMatchObject([
      { name: 'late', problem: 'expired', rejected: 1 },
      { name: 'soon', problem: 'expiring', connections: 1 },
    ])
  })

  it('requires a certificate from nodes even if client certificates are optional', async () => {
    await serve(undefined, { certifiesClients: false })
    const client = open(credentialsOf({ tls: { ca: ours.ca } }))
    // INVALID_ARGUMENT shows that the call passed authentication and reached the service, which rejects the empty
    // message.
    expect(await call(client, StoreService.session.path)).toMatchObject({ code: status.INVALID_ARGUMENT })
    const ofNodes = METHODS.filter((path) => /\.(Peer|Forward)\//.test(path))
    expect(ofNodes).toHaveLength(2)
    for (const path of ofNodes) {
      const details = 'nodes need a certificate.'
      expect([path, await call(client, path)]).toMatchObject([path, { code: status.UNAUTHENTICATED, details }])
    }
    const stranger = await others.certify('stranger', ALICE)
    const strange = open(credentialsOf({ tls: { ...stranger, ca: ours.ca } }))
    expect(await call(strange, StoreService.session.path)).toMatchObject({ code: status.UNAUTHENTICATED })
    expect(refused).toEqual(['its certificate is from an unknown authority'])
  })

  it('never resumes a TLS session, and promptly closes connections without a certificate', async () => {
    await serve()
    const [host, port] = address.split(':')
    const open = async (session?: Buffer) => {
      const socket = connectTls({ host, port: Number(port), ca: read(ours.ca), ALPNProtocols: ['h2'], session })
      ends.push(() => socket.destroy())
      socket.on('error', () => undefined)
      socket.resume()
      const ticket = once(socket, 'session')
      await once(socket, 'secureConnect')
      return { socket, ticket }
    }
    const first = await open()
    const [session] = (await first.ticket) as [Buffer]
    const second = await open(session)
    expect(second.socket.isSessionReused()).toBe(false)
    await Promise.all([first, second].map(({ socket }) => once(socket, 'close')))
    expect(refused).toEqual(['it has no certificate', 'it has no certificate'])
  })

  it('closes a connection when its CA is no longer trusted or its certificate expires', async () => {
    const ca = join(directory, 'both.pem')
    writeFileSync(ca, read(ours.ca) + read(others.ca))
    const identity = new NodeIdentity({ ...node, ca }, log)
    await serve(identity)
    const connected = async ({ cert, key }: CertificateFiles) => {
      const session = connectHttp2(`https://${address}`, { ca: read(ours.ca), cert: read(cert), key: read(key) })
      ends.push(() => session.destroy())
      session.on('error', () => undefined)
      const ended = { isToldToLeave: once(session, 'goaway'), isClosed: once(session, 'close') }
      await once(session, 'remoteSettings')
      return { session, ...ended }
    }
    const distrusted = await connected(await others.certify('distrusted', ALICE))
    const trusted = await connected(alice)
    writeFileSync(ca, read(ours.ca))
    identity.reload()
    await distrusted.isToldToLeave
    await distrusted.isClosed
    expect(trusted.session.closed).toBe(false)

    const now = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 31 * DAY_MS)
    ends.push(() => now.mockRestore())
    await trusted.isToldToLeave
  })

  it('reopens its outgoing connections when its certificate changes', async () => {
    const identity = new NodeIdentity(node, log)
    await serve(identity)
    const credentials = credentialsFor({ tls: () => identity.context, token: null })
    const client = open(credentials)
    const earlier = call(client, StoreService.session.path, null)
    await vi.waitFor(() => expect(countClients()).toBe(1), PATIENCE_MS)
    renewConnections(credentials)
    await ours.certify('node', NODE)
    identity.reload()
    renewConnections(credentials)
    expect(await earlier).toMatchObject({ code: status.UNAVAILABLE })
    expect(await call(client, StoreService.session.path)).toMatchObject({ code: status.INVALID_ARGUMENT })
  })

  it('treats a connection as a peer connection only if the certificate names a host', async () => {
    await serve()
    const message = Buffer.from(ForwardFrame.encode({ protocolVersion: 1, requests: [] }).finish())
    for (const [files, clients] of [
      [node, 0],
      [alice, 1],
    ] as const) {
      expect(await call(open(credentialsOf({ tls: files })), ForwardService.pass.path, message)).toMatchObject({
        code: status.OK,
      })
      expect(countClients()).toBe(clients)
    }
  })

  it('rejects a peer that presents a client certificate, or a certificate for another address', async () => {
    await serve()
    const greet = (files: CertificateFiles, own: string) => {
      const hello = { protocolVersion: 1, address: own, liveness: true }
      const frame = Buffer.from(PeerFrame.encode({ hello, messages: [] }).finish())
      return call(open(credentialsOf({ tls: files })), PeerService.exchange.path, frame)
    }
    const refusal = (host: string) => ({
      code: status.PERMISSION_DENIED,
      details: `its certificate does not name ${host}.`,
    })
    expect(await greet(node, '127.0.0.1:9')).toMatchObject({ code: status.OK })
    expect(await greet(node, '127.0.0.2:9')).toMatchObject(refusal('127.0.0.2'))
    expect(await greet(alice, '127.0.0.1:9')).toMatchObject(refusal('127.0.0.1'))
    // A client can choose any name, including a node's host name. A client certificate must therefore never
    // authenticate a peer, even if the names match.
    const client = await ours.certify('db1', { type: 'client', name: 'db1' })
    expect(await greet(client, 'db1:9')).toMatchObject(refusal('db1'))
  })

  it('is verified by clients, which immediately report what is wrong with its certificate', async () => {
    const wrong = async (tls: CertificateFiles) => {
      const failure = await connect({ servers: address, tls, timeoutMs: 500 }).catch((error: unknown) => error)
      return (failure as Error).message
    }
    await serve()
    expect(await wrong({ ...alice, ca: others.ca })).toMatch(
      /cannot be reached: its certificate is from an unknown authority/,
    )
    await serve(new NodeIdentity(await ours.certify('elsewhere', { type: 'node', hosts: ['127.0.0.2'] }), log))
    expect(await wrong(alice)).toMatch(/cannot be reached: its certificate is for 127\.0\.0\.2$/)
  })

  it('rejects a client without a certificate with not_allowed, and accepts a client with one', async () => {
    await serve()
    await expect(connect({ servers: address, tls: { ca: ours.ca } })).rejects.toMatchObject({
      code: 'not_allowed',
      outcome: 'none',
      message: `${address}: this node refuses the connection: it has no certificate.`,
    })
    const pem = { ca: readFileSync(alice.ca), cert: readFileSync(alice.cert, 'utf8'), key: readFileSync(alice.key) }
    for (const tls of [alice, pem]) await (await connect({ servers: address, tls })).close()
  })

  it('accepts both plaintext and TLS connections during a migration to TLS', async () => {
    await serve(undefined, { isOptional: true })
    await (await connect(address)).close()
    await (await connect({ servers: address, tls: alice })).close()
  })

  it('reloads changed files for new connections, unless the key does not match the certificate', async () => {
    const identity = new NodeIdentity(node, log)
    const earlier = { cert: read(node.cert), key: join(directory, 'earlier-key.pem') }
    copyFileSync(node.key, earlier.key)
    await ours.certify('node', NODE, 60)
    const renewed = join(directory, 'renewed-key.pem')
    copyFileSync(node.key, renewed)
    copyFileSync(earlier.key, node.key)
    const before = identity.expiresMs
    identity.reload()
    identity.reload()
    expect(identity.expiresMs).toBe(before)
    const why = `${node.key} is not the key of the certificate in ${node.cert}`
    expect(log.warn.mock.calls).toEqual([[{ why }, 'continuing to use the previous certificate']])
    await serve(identity)
    await (await connect({ servers: address, tls: alice })).close()
    copyFileSync(renewed, node.key)
    identity.reload()
    expect(identity.expiresMs).toBeGreaterThan(before + 29 * DAY_MS)
    await (await connect({ servers: address, tls: alice })).close()
  })

  it('presents its new certificate and trusts the new CA after its files change', async () => {
    const files = await ours.certify('changing', NODE)
    const ca = join(directory, 'changing-ca.pem')
    copyFileSync(ours.ca, ca)
    const identity = new NodeIdentity({ ...files, ca }, log)
    await serve(identity)
    await (await connect({ servers: address, tls: alice })).close()
    await others.certify('changing', NODE)
    copyFileSync(others.ca, ca)
    identity.reload()
    await (await connect({ servers: address, tls: await others.certify('bob', ALICE) })).close()
  })

  it('warns about a certificate that expires soon', async () => {
    const { cert } = await ours.certify('soon', NODE, 13)
    new NodeIdentity({ ...node, cert, key: cert.replace('.pem', '-key.pem') }, log)
    const expires = new Date(Date.now() + 13 * DAY_MS).toISOString().slice(0, 10)
    expect(log.warn.mock.calls).toEqual([[{ file: cert, expires }, 'the certificate must be renewed']])
  })

  it.each([
    [{ cert: 'nowhere.pem' }, '--tls-cert: nowhere.pem cannot be read: there is no such file'],
    [{ ca: 'package.json' }, 'package.json contains no certificate in PEM format'],
    [{ key: 'package.json' }, 'package.json contains no private key in PEM format'],
  ])('does not start with missing or invalid files: %j', (wrong, message) => {
    expect(() => new NodeIdentity({ ...node, ...wrong }, log)).toThrow(message)
  })
})

function read(path: string): string {
  return readFileSync(path, 'utf8')
}
