import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { Agent, request as requestHttp } from 'node:http'
import { request as requestHttps, Agent as TlsAgent } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text as readAll } from 'node:stream/consumers'
import { connect as connectTls, type TLSSocket } from 'node:tls'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type CertificateFiles, TestAuthority } from '../support/certificates.ts'
import { CLIENT, run } from '../support/commands.ts'
import { type HttpCluster, startHttpCluster } from '../support/http-cluster.ts'
import { waitFor } from '../support/wait.ts'

interface FetchResult {
  readonly status: number
  readonly text: string
  /** The serial number of the node's certificate, or undefined without TLS. */
  readonly serial: string | undefined
}

/** Fetches a URL on a new connection. */
async function get(url: string, files?: Partial<CertificateFiles>): Promise<FetchResult> {
  const read = (path: string | undefined) => (path === undefined ? undefined : readFileSync(path))
  const isSecure = url.startsWith('https:')
  const request = isSecure
    ? requestHttps(url, { agent: new TlsAgent(), ca: read(files?.ca), cert: read(files?.cert), key: read(files?.key) })
    : requestHttp(url, { agent: new Agent() })
  const responding = once(request, 'response')
  request.end()
  const [response] = (await responding) as [import('node:http').IncomingMessage]
  const serial = isSecure ? (response.socket as TLSSocket).getPeerCertificate().serialNumber : undefined
  return { status: response.statusCode ?? 0, text: await readAll(response), serial }
}

describe('HTTP with TLS', () => {
  let directory: string
  let authority: TestAuthority
  let client: CertificateFiles
  let served: HttpCluster
  let url = ''

  /** Issues or replaces the node's certificate. */
  const certifyNode = (hosts: readonly string[]) => authority.certify('node', { type: 'node', hosts: [...hosts] })

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'decree-http-tls-'))
    authority = await TestAuthority.create(directory, 'ca')
    client = await authority.certify('client', { type: 'client', name: 'client' })
    served = await startHttpCluster(1, async (hosts) => {
      const { ca, cert, key } = await certifyNode(hosts)
      return ['--tls-ca', ca, '--tls-cert', cert, '--tls-key', key]
    })
    url = `https://${served.http[0]}/v1/status`
  }, 90_000)

  afterAll(async () => {
    await served.cluster.stop()
    rmSync(directory, { recursive: true })
  })

  it('serves clients with a certificate', async () => {
    const { status, text } = await get(url, client)
    expect({ status, body: JSON.parse(text) }).toMatchObject({ status: 200, body: { healthy: true, up: 1 } })
    expect(await get(url.replace('status', 'kv/a'), client)).toMatchObject({ status: 404 })
  })

  it('explains why it rejects clients without a valid certificate', async () => {
    const { ca } = client
    const without = await get(url, { ca })
    expect(without.status).toBe(403)
    expect(without.text).toContain('this node refuses the connection: it has no certificate.')

    const others = await TestAuthority.create(directory, 'others')
    const foreign = await get(url, { ...(await others.certify('foreign', { type: 'client', name: 'foreign' })), ca })
    expect(foreign.status).toBe(403)
    expect(foreign.text).toContain('its certificate is from an unknown authority')

    const plain = await get(url.replace('https:', 'http:'))
    expect(plain).toMatchObject({ status: 400, text: expect.stringContaining('use https://') })
    const [address = ''] = served.cluster.addresses
    await waitFor('the report', () => served.cluster.output(address).includes('TLS connection failed'))
  })

  it('uses a renewed certificate without a restart', async () => {
    const { serial } = await get(url, client)
    await certifyNode(served.hosts)
    await waitFor('the new certificate', async () => (await get(url, client)).serial !== serial)
    expect(await get(url, client)).toMatchObject({ status: 200 })
  })

  it('closes open connections when their certificate authority is no longer trusted', async () => {
    const files = { ca: readFileSync(client.ca), cert: readFileSync(client.cert), key: readFileSync(client.key) }
    const { hostname, port } = new URL(url)
    const socket = connectTls({ host: hostname, port: Number(port), ...files })
    const isClosed = once(socket, 'close')
    socket.on('error', () => undefined).resume()
    await once(socket, 'secureConnect')
    const next = await TestAuthority.create(directory, 'ca')
    authority = next
    client = await next.certify('client', { type: 'client', name: 'client' })
    await certifyNode(served.hosts)
    await isClosed
    await waitFor('the new authority', async () => (await get(url, client)).status === 200)
  })

  it('serves clients without a certificate if they authenticate with tokens', async () => {
    const { cluster } = served
    const [address = ''] = cluster.addresses
    await cluster.kill(address, 'SIGTERM')
    const before = cluster.output(address).length
    const said = (text: string) => waitFor(text, () => cluster.output(address).slice(before).includes(text), 60_000)
    cluster.start(address, { options: ['--tls-clients', 'token'] })
    await said('serving HTTP')
    await said('anyone who can reach this node can read and change all data')
    expect(await get(url, { ca: client.ca })).toMatchObject({ status: 200 })
    const access = ['--ca', client.ca, '--server-ip', address]
    const { stdout: token } = await run(CLIENT, [...access, 'token', 'add', 'admin', '--admin'])
    expect((await get(url, { ca: client.ca })).status).toBe(401)
    const asking = run(CLIENT, [...access, '-e', 'return 7;'], { before: ['env', `DECREE_TOKEN=${token.trim()}`] })
    expect((await asking).stdout).toContain('7')
  })

  it('serves plain HTTP when TLS is optional', async () => {
    const { cluster, http } = served
    const [address = ''] = cluster.addresses
    await cluster.kill(address, 'SIGTERM')
    const before = cluster.output(address).length
    cluster.start(address, { options: ['--tls', 'optional'] })
    await waitFor('HTTP', () => cluster.output(address).slice(before).includes('serving HTTP'), 60_000)
    expect(await get(`http://${http[0]}/v1/status`)).toMatchObject({ status: 401 })
  })
})
