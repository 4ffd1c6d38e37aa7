import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { status } from '@grpc/grpc-js'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { EtcdError } from '../../client/frontends/etcd/errors.ts'
import { bytesOf } from '../../client/frontends/etcd/keys.ts'
import { openLocal } from '../../client/local.ts'
import { FakeEtcd } from '../../client/testing/fake-etcd.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { limits } from '../../lang/limits.ts'
import { freeAddress } from '../../proto/testing/addresses.ts'
import { TestAuthority } from '../support/certificates.ts'

let etcd: FakeEtcd
let directory: string
let to: string

beforeEach(async () => {
  etcd = await FakeEtcd.start()
  directory = mkdtempSync(join(tmpdir(), 'decree-etcd-'))
  to = join(directory, 'to')
})

afterEach(() => {
  etcd.stop()
  rmSync(directory, { recursive: true })
})

const copy = (from = `etcd://${etcd.address}`) => runClient(['copy', from, to])

async function copyError(from?: string): Promise<string> {
  const { status, stdout, stderr } = await copy(from)
  expect({ status, stdout }).toEqual({ status: 1, stdout: '' })
  return stderr
}

it('copies revisions, versions and leases', async () => {
  const lease = 0x7b2c000000000001n
  etcd.leases.set(lease, 50n)
  etcd.put('a', '1')
  etcd.put('service/x', 'up', lease)
  etcd.put('a', Buffer.of(0xff))
  expect(await copy()).toMatchObject({ status: 0, stderr: '' })
  await using db = await openLocal({ directory: to })
  const { value } = await db.run(`
    put "b" "";
    lease = "etcd/lease/7b2c000000000001";
    return [entry("a"), get lease, owned(lease), (expires lease) - now() <= 50000];
  `)
  const a = { value: new Uint8Array([0xff]), version: 1, revision: 3, created: 1 }
  expect(value).toEqual([expect.objectContaining(a), 60, ['service/x'], true])
  expect((await db.run('return revision "b" > 3;')).value).toBe(true)
})

it('copies keys that contain arbitrary bytes, across several pages', async () => {
  const names = Array.from({ length: 2_500 }, (_, n) => {
    const bytes = Buffer.from(`k${n}/`)
    return Buffer.concat([bytes.subarray(0, n % 4), Buffer.of(n % 256, (n * 7) % 256), bytes])
  })
  for (const name of names) etcd.put(name, '')
  expect((await copy()).stdout).toMatch(/^2,500 entries copied/)
  await using db = await openLocal({ directory: to })
  const copied: string[] = []
  for await (const { key } of db.scan('')) copied.push(bytesOf(key).toString('latin1'))
  expect(copied.sort()).toEqual([...etcd.entries.keys()].sort())
})

it('can repeat a copy after a lease is renewed, but not after a lease is added', async () => {
  etcd.leases.set(1n, 40n)
  etcd.put('a', '1', 1n)
  await copy()
  etcd.leases.set(1n, 60n)
  expect(await copy()).toMatchObject({ status: 0 })
  etcd.leases.set(2n, 60n)
  expect(await copyError()).toContain('the cluster has entries')
})

it('reports how many entries were written to etcd during the copy', async () => {
  etcd.put('a', '1')
  let reads = 0
  etcd.onRange = () => {
    reads += 1
    // The command reads from etcd to get the revision, to validate the keys, and then to copy them. Write a key during
    // the third read.
    if (reads === 3) etcd.put('b', '2')
  }
  expect(await copyError()).toMatch(
    /the copy has 1 entry as of .*, but the source and the target now differ in 1 entry; for a complete copy, stop/,
  )
})

it('reports entries that Decree cannot store before it writes anything', async () => {
  etcd.put('a', '1')
  for (const [key, value, why] of [
    ['k'.repeat(1_025), '', `"${'k'.repeat(200)}…" cannot be copied: the key must not exceed keyBytesMax, 1024 bytes`],
    ['large', 'v'.repeat(limits.valueBytesMax), '"large" cannot be copied: the value must not exceed'],
    ['etcd/lease/1', '', 'the prefix etcd/lease/ is reserved for leases in Decree'],
  ] as const) {
    etcd.put(key, value)
    expect(await copyError()).toContain(why)
    etcd.entries.delete(key)
  }
  expect((await copy()).stdout).toMatch(/^1 entry copied/)
})

it('explains why it cannot read from etcd', async () => {
  expect(await copyError()).toContain('has no API v3 keys')
  etcd.put('a', '1')
  etcd.onRange = ({ revision }) => {
    if (revision > 0n) throw new EtcdError(status.OUT_OF_RANGE, 'mvcc: required revision has been compacted')
  }
  expect(await copyError()).toContain('has compacted the revision')
  const silent = await freeAddress()
  expect(await copyError(`etcd://${silent}`)).toBe(`error: etcd://${silent}: connection refused\n`)
})

it('fails over to another member, and reauthenticates when its token becomes invalid', async () => {
  etcd.password = 'a@b/c'
  etcd.put('a', '1')
  etcd.onRange = () => {
    etcd.onRange = () => {}
    etcd.token = 'second'
  }
  const hosts = `${await freeAddress()},${etcd.address}`
  expect(await copyError(`etcd://root:wrong@${hosts}`)).toContain('authentication failed')
  expect((await copy(`etcd://root:a%40b%2Fc@${hosts}`)).stdout).toContain(`copied from etcd://${hosts} to`)
})

it('reads over TLS, with a client certificate if etcd requires one', async () => {
  const authority = await TestAuthority.create(directory, 'ca')
  const { ca, cert, key } = await authority.certify('etcd', { type: 'node', hosts: ['127.0.0.1'] })
  const files = { ca: readFileSync(ca), cert: readFileSync(cert), key: readFileSync(key) }
  const secure = await FakeEtcd.start({ ...files, requestCert: true, rejectUnauthorized: true })
  try {
    secure.put('a', '1')
    const alice = await authority.certify('alice', { type: 'client', name: 'alice' })
    const url = `etcds://${secure.address}?cacert=${ca}`
    expect((await copy(`${url}&cert=${alice.cert}&key=${alice.key}`)).stdout).toMatch(/^1 entry copied/)
    expect(await copyError(`etcd://${secure.address}`)).toContain('not etcd without TLS')
    expect(await copyError(`etcds://${etcd.address}?cacert=${ca}`)).toContain(`etcds://${etcd.address}: `)
  } finally {
    secure.stop()
  }
})

it('validates the etcd URL, and accepts it only as the source', async () => {
  const form = 'copy expects an etcd URL of the form etcd://HOST:PORT'
  await expect(copy('etcd://')).rejects.toThrow(form)
  await expect(copy('etcd://user@127.0.0.1')).rejects.toThrow(form)
  const secure = 'copy expects an etcd TLS URL of the form etcds://'
  await expect(copy('etcds://127.0.0.1')).rejects.toThrow(secure)
  await expect(copy('etcd://127.0.0.1?cacert=ca.pem')).rejects.toThrow(secure)
  await expect(copy('etcds://127.0.0.1?ca=ca.pem')).rejects.toThrow(secure)
  await expect(copy('etcds://127.0.0.1?cacert=none.pem')).rejects.toThrow('cacert: none.pem cannot be read')
  await expect(runClient(['copy', to, 'etcd://127.0.0.1'])).rejects.toThrow('does not write to it')
})
