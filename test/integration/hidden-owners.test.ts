import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { administer } from '../../client/admin.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { HIDDEN_OWNER } from '../../lang/keys.ts'
import { base64, type NodeWithFrontends, startWithFrontends } from '../support/frontends.ts'
import { connect } from '../support/patience.ts'
import { waitFor } from '../support/wait.ts'
import { Watcher } from '../support/watcher.ts'

const LEASE = 'etcd/lease/0000000000000007'

let node: NodeWithFrontends
let adminToken: string
/** A token that can access only the keys that start with `a/`. */
let token: string

beforeAll(async () => {
  node = await startWithFrontends()
  await node.db.run('put $lease 600; put "a/owned" 1 ttl $lease; put "a/plain" 1;', { lease: LEASE })
  adminToken = (await node.admin.tokens.add({ name: 'ops', admin: true })).secret
  const admin = administer({ servers: node.address, token: adminToken })
  token = (await admin.tokens.add({ name: 'a', read: ['a/'], write: ['a/'] })).secret
})

afterAll(() => node.stop())

describe('with a token that may not read the owner of a key', () => {
  test("an etcd comparison on the key's lease is denied", async () => {
    const compare = (key: string, lease: number, secret: string) =>
      node.etcd('kv/txn', { compare: [{ key: base64(key), target: 'LEASE', result: 'EQUAL', lease }] }, secret)
    for (const lease of [0, 7]) {
      expect(await compare('a/owned', lease, token)).toMatchObject({ message: 'etcdserver: permission denied' })
    }
    expect(await compare('a/plain', 0, token)).toMatchObject({ succeeded: true })
    expect(await compare('a/owned', 7, adminToken)).toMatchObject({ succeeded: true })
  })

  test('export still reports that it drops owners', async () => {
    vi.stubEnv('DECREE_TOKEN', token)
    onTestFinished(() => void vi.unstubAllEnvs())
    const { status, stdout, stderr } = await runClient(['--server-ip', node.address, 'export', 'a/'])
    expect([status, stderr]).toEqual([1, expect.stringContaining('lacks the owners of 1 key')])
    expect(stdout + stderr).not.toContain(LEASE)
  })

  test('a gRPC watcher never receives the name of the owner', async () => {
    await using db = await connect({ servers: node.address, token })
    const watchers = [token, adminToken].map((secret) => new Watcher(node.address, 'a/owned', 0, secret))
    onTestFinished(() => watchers.forEach((watcher) => void watcher.close()))
    await waitFor('the first batches', () => watchers.every(({ changes }) => changes.length === 1))
    await db.run('put "a/owned" 2 ttl keep;')
    await waitFor('the change', () => watchers.every(({ changes }) => changes.length === 2))
    expect(watchers.map(({ changes }) => changes.map(({ owner }) => owner))).toEqual([
      [HIDDEN_OWNER, HIDDEN_OWNER],
      [LEASE, LEASE],
    ])
  })

  test('a prefix restore skips entries owned by that key, and restores the rest', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'decree-hidden-owners-'))
    onTestFinished(() => rmSync(directory, { recursive: true }))
    const file = join(directory, 'backup.gz')
    await using db = await connect({ servers: node.address, token: adminToken })
    await db.run('put "a/o" 1; put "a/p" 1; put "a/r/1" 1 ttl "a/o"; put "a/r/2" 1 ttl "a/p";')
    await administer({ servers: node.address, token: adminToken }).backup(file)
    await db.run('delete scan "a/r/"; put "a/o" 1 ttl $lease;', { lease: LEASE })
    const restored = await administer({ servers: node.address, token }).restorePrefix(file, 'a/r/')
    expect(restored).toMatchObject({ written: 1, owned: 1 })
  })

  test('a transaction reads the key after deleting another one, and keeps its owner', async () => {
    await using db = await connect({ servers: node.address, token })
    await db.transact(async (tx) => {
      tx.delete('a/absent')
      expect(await tx.get('a/owned')).not.toBeNull()
      tx.put('a/owned', 3)
    })
    expect((await db.run('return [get "a/owned", entry("a/owned").owner];')).value).toEqual([3, HIDDEN_OWNER])
  })
})
