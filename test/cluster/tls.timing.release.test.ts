import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { type ClientHttp2Session, connect as connectHttp2 } from 'node:http2'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { credentialsOf } from '../../client/access.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { hostOf } from '../../proto/transport/address.ts'
import { type CertificateFiles, TestAuthority } from '../support/certificates.ts'
import { ProcessCluster, withCluster } from '../support/cluster.ts'
import { CLIENT, run } from '../support/commands.ts'
import { Load } from '../support/load.ts'
import { connect } from '../support/patience.ts'
import { areFullyConnected } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

/**
 * Opens an HTTP/2 connection with the client's current certificate. The connection stays open until the server closes
 * it.
 */
async function openWith({ ca, cert, key }: CertificateFiles, address: string): Promise<ClientHttp2Session> {
  const files = { ca: readFileSync(ca), cert: readFileSync(cert), key: readFileSync(key) }
  const session = connectHttp2(`https://${address}`, files)
  await once(session, 'remoteSettings')
  return session
}

describe('a cluster under load', () => {
  let directory: string

  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), 'decree-tls-'))
  })

  afterAll(() => rmSync(directory, { recursive: true }))

  it('switches to TLS and renews its certificates without failing any call', async () => {
    const authority = await TestAuthority.create(directory, 'ca')
    const tls = await authority.certify('client', { type: 'client', name: 'client' })
    const access = credentialsOf({ tls })
    await withCluster([], async (cluster, db) => {
      const options = new Map<string, readonly string[]>()
      const certifyAll = async () => {
        for (const address of cluster.addresses) {
          const host = address.replace(/:\d+$/, '')
          const { ca, cert, key } = await authority.certify(host, { type: 'node', hosts: [host] })
          options.set(address, ['--tls-ca', ca, '--tls-cert', cert, '--tls-key', key])
        }
      }
      const restartAll = async (load: Load, mode: string) => {
        for (const address of cluster.addresses) {
          await cluster.kill(address, 'SIGTERM')
          cluster.start(address, { options: [...(options.get(address) ?? []), '--tls', mode] })
          await waitFor(`${address} with TLS`, () => areFullyConnected([address], access))
          await load.progress(200)
        }
      }
      await certifyAll()
      const plain = new Load(db)
      await restartAll(plain, 'optional')
      await plain.verify()

      const secured = await connect({ servers: cluster.addresses, tls })
      const load = new Load(secured, 'secured caller')
      await restartAll(load, 'required')
      await certifyAll()
      await load.progress(200)
      await restartAll(load, 'required')
      await load.verify()
      await secured.close()
      const { status, stderr } = await run(CLIENT, ['--server-ip', cluster.addresses[0] ?? '', '-e', 'get "a";'])
      expect(status).toBe(1)
      expect(stderr).toContain('this node refuses the connection: it does not use TLS.')
    })
  }, 120_000)

  it('replaces its CA without a restart or a failed call, and closes connections that used the old CA', async () => {
    const authority = await TestAuthority.create(directory, 'authority')
    const next = await TestAuthority.create(directory, 'next')
    const addresses = await freeAddresses(3)
    const certifyAll = async (by: TestAuthority) => {
      for (const host of addresses.map(hostOf)) await by.certify(host, { type: 'node', hosts: [host] })
      return by.certify('caller', { type: 'client', name: 'caller' })
    }
    const tls = { ...(await certifyAll(authority)), ca: authority.ca }
    const cluster = new ProcessCluster(addresses, (address) => {
      const path = join(directory, hostOf(address))
      return { prefix: [], options: ['--tls-ca', tls.ca, '--tls-cert', `${path}.pem`, '--tls-key', `${path}-key.pem`] }
    })
    /** Calls `change` to modify the certificate files, and waits until all nodes have reloaded them. */
    const install = async (change: () => unknown) => {
      const changes = () => addresses.map((at) => cluster.output(at).split('use the changed certificate files').length)
      const before = changes()
      await change()
      await waitFor('the changed files', () => changes().every((count, index) => count > (before[index] ?? 0)))
    }
    try {
      for (const address of addresses) cluster.start(address)
      const db = await connect({ servers: addresses, tls })
      const load = new Load(db)
      await load.progress(50)
      const earlier = await openWith(tls, addresses[0] ?? '')
      const isClosed = once(earlier, 'close')
      await install(() => writeFileSync(tls.ca, readFileSync(tls.ca, 'utf8') + readFileSync(next.ca, 'utf8')))
      await install(() => certifyAll(next))
      await install(() => writeFileSync(tls.ca, readFileSync(next.ca)))
      await isClosed
      await load.progress(200)
      await load.verify()
      await db.close()
    } finally {
      await cluster.stop()
    }
  })
})
