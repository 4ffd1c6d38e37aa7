import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type CertificateFiles, TestAuthority } from '../support/certificates.ts'
import { CLIENT, run, runCommand } from '../support/commands.ts'
import { type EtcdCluster, startEtcdCluster } from '../support/etcd-cluster.ts'
import { waitFor } from '../support/wait.ts'

let directory: string
let client: CertificateFiles
let cluster: EtcdCluster
/** The `admin` token has full access. The `limited` token covers only keys that begin with `a`. */
let admin = ''
let limited = ''

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'decree-etcd-'))
  const authority = await TestAuthority.create(directory, 'ca')
  client = await authority.certify('client', { type: 'client', name: 'client' })
  cluster = await startEtcdCluster(async (hosts) => {
    const { ca, cert, key } = await authority.certify('node', { type: 'node', hosts: [...hosts] })
    return ['--tls-ca', ca, '--tls-cert', cert, '--tls-key', key]
  })
  admin = await addToken('ops', '--admin')
  limited = await addToken('a', '--read', 'a', '--write', 'a')
})

afterAll(async () => {
  await cluster?.nodes.stop()
  rmSync(directory, { recursive: true })
})

async function addToken(name: string, ...rights: readonly string[]): Promise<string> {
  const files = ['--ca', client.ca, '--cert', client.cert, '--key', client.key]
  const args = ['--server-ip', ...cluster.nodes.addresses, ...files, 'token', 'add', name, ...rights]
  const { stdout, stderr, status } = await run(CLIENT, args, { env: { ...process.env, DECREE_TOKEN: admin } })
  expect(status, stderr).toBe(0)
  return stdout.trim()
}

/** Runs etcdctl and returns the last line of its output. */
async function etcdctl(password: string, ...args: readonly string[]): Promise<string> {
  const endpoints = cluster.addresses.map((address) => `https://${address}`).join()
  const files = ['--cacert', client.ca, '--cert', client.cert, '--key', client.key]
  const user = password === '' ? [] : ['--user', `anybody:${password}`]
  const env = { ...process.env, ETCDCTL_API: '3' }
  const command = ['etcdctl', '--endpoints', endpoints, ...files, ...user, ...args]
  const { stdout, stderr } = await runCommand(command, { env, msMax: 20_000 })
  return (stdout + stderr).trimEnd().split('\n').at(-1) ?? ''
}

test('an access token serves as the password, and grants the same permissions as in the native API', async () => {
  expect(await etcdctl(admin, 'put', 'b', '1')).toBe('OK')
  expect(await etcdctl(limited, 'put', 'a', '1')).toBe('OK')
  expect(await etcdctl(limited, 'get', 'a', '--print-value-only')).toBe('1')
  expect(await etcdctl(limited, 'get', 'b')).toBe('Error: etcdserver: permission denied')
  expect(await etcdctl(limited, 'get', '', '--prefix')).toBe('Error: etcdserver: permission denied')
  expect(await etcdctl(limited, 'watch', 'b')).toBe('Error: watch is canceled by the server')
  expect(await etcdctl('', 'get', 'a')).toBe('Error: etcdserver: user name is empty')
})

test('the JSON API takes the token from a header, and requires a client certificate', async () => {
  const url = `https://${cluster.addresses[0]}/v3/kv/range`
  const ask = async (...more: readonly string[]) =>
    (await runCommand(['curl', '-s', '--cacert', client.ca, ...more, url, '-d', '{"key":"YQ=="}'])).stdout
  const proof = ['--cert', client.cert, '--key', client.key]
  expect(await ask(...proof, '-H', `Authorization: ${admin}`)).toContain('"count":"1"')
  expect(await ask(...proof, '-H', 'Authorization: wrong')).toContain('etcdserver: invalid auth token')
  expect(await ask('-H', `Authorization: ${admin}`)).toBe('')
})

test('using a lease requires permission for its attached keys, on every node', async () => {
  const other = await addToken('c', '--read', 'c', '--write', 'c')
  const base64 = (text: string) => Buffer.from(text).toString('base64')
  const denied = { message: 'etcdserver: permission denied' }
  for (const [index, address] of cluster.addresses.entries()) {
    const ask = async (token: string, path: string, request: object): Promise<unknown> => {
      const tls = ['--cacert', client.ca, '--cert', client.cert, '--key', client.key]
      const post = ['-H', `Authorization: ${token}`, '-d', JSON.stringify(request), `https://${address}/v3/${path}`]
      // Like a proxy, curl offers both versions of HTTP.
      const { stdout, stderr } = await runCommand(['curl', '-s', '-w', '%{stderr}%{http_version}', ...tls, ...post])
      expect(stderr).toBe('2')
      return JSON.parse(stdout)
    }
    const ID = String(index + 1)
    const key = base64('a/leased')
    expect(await ask(limited, 'lease/grant', { ID, TTL: 600 })).toMatchObject({ ID })
    await ask(limited, 'kv/put', { key, lease: ID })
    expect(await ask(limited, 'kv/range', { key })).toMatchObject({ kvs: [{ lease: ID }] })
    expect(await ask(limited, 'lease/keepalive', { ID })).toMatchObject({ result: { TTL: '600' } })
    expect(await ask(other, 'lease/keepalive', { ID })).toMatchObject({ error: denied })
    expect(await ask(other, 'lease/leases', {})).toMatchObject({ leases: [{ ID }] })
    expect(await ask(other, 'lease/timetolive', { ID, keys: true })).toMatchObject(denied)
    expect(await ask(other, 'lease/revoke', { ID })).toMatchObject(denied)
    expect(await ask(other, 'kv/put', { key: base64('c'), lease: ID })).toMatchObject(denied)
    expect(await ask(other, 'kv/put', { key: base64(`etcd/lease/${ID.padStart(16, '0')}`) })).toMatchObject({
      message: expect.stringContaining('reserved for leases'),
    })
    expect(await ask(limited, 'lease/timetolive', { ID, keys: true })).toMatchObject({ keys: [key] })
    expect(await ask(limited, 'lease/revoke', { ID })).toEqual({ header: expect.anything() })
  }
})

test('taking a lock requires no permission for the keys that store leases', async () => {
  expect(await etcdctl(limited, 'lock', 'a/lock', 'echo', 'locked')).toBe('locked')
})

// This test comes last, because it kills two nodes.
test('/health needs no token and fails without a majority, as does a watch that requires a leader', async () => {
  const files = ['--cacert', client.ca, '--cert', client.cert, '--key', client.key]
  const curl = async (path: string, ...more: readonly string[]) =>
    (await runCommand(['curl', '-s', '-m', '30', ...files, ...more, `https://${cluster.addresses[0]}${path}`])).stdout
  await waitFor('a healthy node', async () => (await curl('/health')) === '{"health":"true"}')

  const output = join(directory, 'watch')
  const headers = ['-H', `Authorization: ${admin}`, '-H', 'Grpc-Metadata-Hasleader: true']
  const watch = curl('/v3/watch', ...headers, '-N', '-o', output, '-d', '{"create_request":{"key":"YQ=="}}')
  await waitFor('the watch', () => readFileSync(output, 'utf8').includes('"created":true'))
  await Promise.all(cluster.nodes.addresses.slice(1).map((address) => cluster.nodes.kill(address)))
  await watch
  expect(readFileSync(output, 'utf8')).toContain('"message":"etcdserver: no leader"')
  expect(await curl('/health')).toBe('{"health":"false"}')
})
