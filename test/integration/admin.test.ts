import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type Admin, administer } from '../../client/admin.ts'
import { type Server, startServer } from '../../client/server.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { connect } from '../support/patience.ts'
import { waitFor } from '../support/wait.ts'

let directory: string
const servers: Server[] = []

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'decree-admin-'))
})

afterAll(async () => {
  await Promise.all(servers.map((server) => server.stop()))
  rmSync(directory, { recursive: true })
})

async function start(address: string, others: readonly string[] = []): Promise<void> {
  const nodeIps = [...others, address]
  servers.push(await startServer({ myIp: address, nodeIps, memory: true, rotate: 'off', logLevel: 'silent' }))
}

it('an application can administer a cluster from first start through backup and restore', async () => {
  const [first = '', second = '', third = '', added = '', other = ''] = await freeAddresses(5)
  const founders = [first, second, third]
  const open = administer({ servers: founders })
  await expect(open.handOff()).rejects.toMatchObject({ code: 'unreachable', outcome: 'none' })

  await start(first, [second, third])
  await start(second, [first, third])
  await waitFor('two nodes to be waiting for the third', async () => {
    const { status, findings } = await open.doctor()
    expect(status).toBe('broken')
    return findings.some(({ code, nodes }) => code === 'no-cluster' && nodes.length === 2)
  })
  await start(third, [first, second])
  await waitFor('the cluster', async () => (await open.status()).healthy)

  const { secret, isFirst } = await open.tokens.add({ name: 'ops', admin: true })
  expect(isFirst).toBe(true)
  await expect(open.tokens.list()).rejects.toMatchObject({ code: 'not_allowed' })
  const admin = administer({ servers: [first], token: secret })
  const expires = new Date(Date.now() + 60_000)
  const app = await admin.tokens.add({ name: 'app', read: ['a/'], write: ['a/'], expires })
  expect(await admin.tokens.list()).toMatchObject([
    { name: 'ops', admin: true, expires: null },
    { name: 'app', write: ['a/'], expires },
  ])
  const db = await connect({ servers: founders, token: app.secret })
  for (let n = 0; n < 100; n += 1) await db.put(`a/${n}`, n)
  await admin.tokens.revoke('app')
  await expect(db.get('a/1')).rejects.toMatchObject({ code: 'not_allowed' })
  await db.close()

  await expect(admin.members.add(added)).rejects.toMatchObject({
    code: 'invalid_argument',
    message: expect.stringContaining('cannot be reached'),
  })
  await start(added, founders)
  expect(await admin.members.add(added)).toEqual({
    summary: `${added} is a member now; the cluster of 4 tolerates 1 failure`,
    members: [...founders, added].sort(),
    tolerates: 1,
  })
  expect(await admin.handOff({ to: added })).toMatchObject({ leader: added })
  await start(other, founders)
  const progress: string[] = []
  expect(await admin.members.replace(third, other, { onProgress: (text) => progress.push(text) })).toMatchObject({
    members: [first, second, added, other].sort(),
  })
  expect(progress).toContainEqual(expect.stringContaining(other))
  expect(await admin.members.remove(added)).toMatchObject({ tolerates: 1 })
  // This removal requires confirmation, because it would leave the cluster unable to tolerate a node failure.
  const warnings: string[] = []
  const confirm = (warning: string) => warnings.push(warning) > 1
  await expect(admin.members.remove(other, { confirm })).rejects.toThrow(/stops as soon as/)
  expect(await admin.members.remove(other, { confirm })).toMatchObject({ tolerates: 0 })
  expect(await admin.members.list()).toMatchObject({
    healthy: true,
    members: [{ address: first }, { address: second }],
  })
  expect(await admin.doctor()).toMatchObject({
    status: 'attention',
    findings: expect.arrayContaining([expect.objectContaining({ code: 'no-spare', severity: 'attention' })]),
  })

  await backUpAndRestore(admin, secret)
})

async function backUpAndRestore(admin: Admin, token: string): Promise<void> {
  const file = join(directory, 'backup.gz')
  let saved = 0
  const onProgress = ({ entries }: { readonly entries: number }) => {
    saved = entries
  }
  // The backup has one extra entry, which contains the access tokens.
  expect(await admin.backup(file, { onProgress })).toMatchObject({ entries: 101, time: expect.any(Date) })
  expect(saved).toBe(101)
  const stream = new PassThrough()
  const [{ entries }, bytes] = await Promise.all([admin.backup(stream), buffer(stream)])
  expect([entries, bytes.length > 1_000]).toEqual([101, true])
  await expect(admin.restore(file)).rejects.toMatchObject({ code: 'invalid_argument' })
  await restoreAsTenant(admin, token, file)

  const [address = ''] = await freeAddresses(1)
  await start(address)
  expect(await administer({ servers: address }).restore(file)).toEqual({ entries: 101 })
  const db = await connect({ servers: address, token })
  expect(await db.get('a/99')).toBe(99)
  await db.close()
}

/** Restores deleted entries as a tenant. The tenant's token can access only the prefix `a/`. */
async function restoreAsTenant(admin: Admin, token: string, file: string): Promise<void> {
  const servers = (await admin.members.list()).members.map(({ address }) => address)
  const db = await connect({ servers, token })
  await db.delete('a/5')
  const { secret } = await admin.tokens.add({ name: 'tenant', read: ['a/'], write: ['a/'] })
  const tenant = administer({ servers, token: secret })
  const found = { missing: 1, different: 0, added: 0 }
  expect(await tenant.restorePrefix(file, 'a/', { check: true })).toMatchObject({ ...found, written: 0 })
  expect(await tenant.restorePrefix(file, 'a/')).toMatchObject({ ...found, written: 1, time: expect.any(Date) })
  expect(await db.get('a/5')).toBe(5)
  // Make `z` the owner of `a/x`. The tenant's token can access `a/x`, but not `z`.
  await db.run('put "z" 1; put "a/x" 1 ttl "z"; put "a/y" 1 ttl "a/5";')
  const withOwners = `${file}.owners`
  await admin.backup(withOwners)
  await db.run('delete "a/x"; delete "a/y"; put "a/new" 1;')
  expect(await tenant.restorePrefix(withOwners, 'a/')).toMatchObject({ missing: 1, owned: 1, written: 1 })
  await expect(tenant.restorePrefix(file, 'a/new', { exact: true })).rejects.toThrow(/backup contains no entries/)
  await db.close()
  await expect(tenant.restorePrefix(file, 'b/')).rejects.toMatchObject({ code: 'not_allowed' })
  expect(await admin.readyToStop(servers[0] ?? '')).toMatchObject({
    ready: false,
    why: expect.stringMatching(/majority/),
  })
}

it('invalid arguments and cancelled calls are rejected immediately', async () => {
  const admin = administer({ servers: '127.0.0.1:1' })
  for (const options of [undefined, { server: 'a' }, { servers: [] }]) {
    expect(() => administer(options as never)).toThrow(/administer|server/)
  }
  const wrong = { code: 'invalid_argument' }
  await expect(admin.members.add('a,b')).rejects.toMatchObject(wrong)
  await expect(admin.handOff({ to: '' })).rejects.toMatchObject(wrong)
  await expect(admin.tokens.add({ name: 'a', expires: new Date('soon') })).rejects.toMatchObject(wrong)
  await expect(admin.status({ timeoutMs: 0 })).rejects.toMatchObject(wrong)
  const signal = AbortSignal.abort()
  await expect(admin.status({ signal })).rejects.toMatchObject({ code: 'cancelled', outcome: 'none' })
  await expect(admin.tokens.list({ signal: AbortSignal.timeout(50) })).rejects.toMatchObject({ code: 'cancelled' })
})
