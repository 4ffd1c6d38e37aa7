import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import type { Database } from '../../client/index.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster, withCluster } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'

const CLIENT = fileURLToPath(new URL('../../dist/client/main.js', import.meta.url))
const COUNT = 3_000

function copy(from = '', to = ''): void {
  const { status, stdout, stderr } = spawnSync(process.execPath, [CLIENT, 'copy', from, to], { encoding: 'utf8' })
  expect({ status, said: `${stdout}${stderr}` }).toMatchObject({
    status: 0,
    said: expect.stringMatching(/^3,001 entries copied .* and compared/),
  })
}

/**
 * Watches `db`, which is a copy of another store, until all entries have arrived. Returns their keys in sorted order.
 * The watch resumes from `after`, a revision of the original store.
 */
async function watchedKeys(db: Database, after: bigint): Promise<readonly unknown[]> {
  const state = new Map<string, unknown>([['lost', 'written after the copy']])
  for await (const { changes, reset } of db.watch('', { after })) {
    if (reset) state.clear()
    for (const { key, value } of changes) value === null ? state.delete(key) : state.set(key, value)
    if (state.size > COUNT) break
  }
  return [...state.keys()].toSorted()
}

async function contentOf(db: Database): Promise<readonly unknown[]> {
  const entries: unknown[] = []
  for await (const entry of db.scan('')) entries.push(entry)
  return entries
}

/**
 * Checks that `copy` and `restore` reject entries that have an owner. The rejected commands must not write anything,
 * because leftover data would make the test's next copy fail.
 */
async function expectOwnersRejected(db: Database, from: string, gateway: string, url: string): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'decree-copy-'))
  const file = join(directory, 'b.gz')
  await db.put('z', 1, { owner: 'lease' })
  await runClient(['--server-ip', from, 'backup', file])
  for (const args of [
    ['copy', from, url],
    ['copy', from, gateway],
    ['--server-ip', gateway, 'restore', file],
  ]) {
    expect(await runClient(args)).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('"z" is owned by "lease"'),
    })
  }
  await db.delete('z')
  rmSync(directory, { recursive: true })
}

test('all data survives a copy from a cluster to PostgreSQL, then to another database, and back to a cluster', async () => {
  await using server = await PostgresServer.start()
  server.query('CREATE DATABASE other')
  await using first = ProcessCluster.gateways(await freeAddresses(1), server.url())
  const [one = ''] = first.addresses
  await withCluster(
    [],
    async (cluster, db) => {
      await db.load(
        Array.from({ length: COUNT }, (_, n) => [`key ${n}`, { n, float: n + 0.5, text: 'é'.repeat(n % 50) }]),
      )
      await db.run('put "lease" 1 ttl 3600000; put "key 7" 7;')
      await using connected = await connect({ servers: one })
      // The source cluster keeps running after a copy, so its clients may see revisions far newer than the copied data.
      // Simulate such a client.
      const known = 1_000_000_000n
      const before = watchedKeys(connected, known)
      await expectOwnersRejected(db, cluster.addresses[0] ?? '', one, server.url())
      copy(cluster.addresses[0], one)
      expect(await contentOf(connected)).toEqual(await contentOf(db))
      const keys = (await contentOf(db)).map((entry) => (entry as { key: string }).key)
      expect(await before).toEqual(keys)
      expect(await watchedKeys(connected, known)).toEqual(keys)
      const checked = await connected.run('old = revision "key 7"; put "key 7" 8; return [old, version "key 7"];')
      expect(checked).toMatchObject({ status: 'committed', value: [expect.any(Number), 2] })
      expect((await connected.run('return revision "key 7";')).value).toBeGreaterThan(Number(known))
    },
    1,
  )
  // Copy directly to the database, without a gateway.
  copy(one, server.url('other'))
  await withCluster(
    [],
    async (cluster, db) => {
      copy(server.url('other'), cluster.addresses[0])
      expect(await db.get('key 7')).toBe(8)
      expect((await db.run('put "key 7" 9; return version "key 7";')).value).toBe(3)
      expect(await contentOf(db)).toHaveLength(COUNT + 1)
    },
    1,
  )
}, 120_000)
