// Everything that the manual promises to a token for one prefix. client/lock/rights.test.ts covers the locks in detail.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { administer } from '../../client/admin.ts'
import type { Database } from '../../client/index.ts'
import { startServer } from '../../client/server.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { connect } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'

const SAVED = 'shop/a\t1\nshop/lease\t2\nshop/owned\t3\n'

describe.each(['a cluster', 'PostgreSQL'])('on %s, a token for one prefix', (kind) => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-prefix-token-'))
  const file = (name: string) => join(directory, name)
  // SQL databases have no owners.
  const reset = `for key, value in scan "shop/" { delete key; }
    put "shop/a" 1; put "shop/lease" 2 ttl 1h; put "shop/owned" 3 ${kind === 'PostgreSQL' ? '' : 'ttl "shop/lease"'};`
  let postgres: PostgresServer | undefined
  let server: Awaited<ReturnType<typeof startServer>>
  let db: Database
  let importer: string

  async function client(line: string, input = ''): Promise<string> {
    const { status, stdout, stderr } = await runClient(line.split(' '), input)
    expect(status, stdout + stderr).toBe(0)
    return stdout
  }

  beforeAll(async () => {
    postgres = kind === 'PostgreSQL' ? await PostgresServer.start() : undefined
    const [servers = ''] = await freeAddresses(1)
    const storage = postgres ? { store: postgres.url() } : { memory: true }
    server = await startServer({ myIp: servers, nodeIps: servers, logLevel: 'silent', ...storage })
    const { secret } = await administer(servers).tokens.add({ name: 'ops', admin: true })
    const admin = administer({ servers, token: secret })
    const add = async (name: string, ...prefixes: string[]) =>
      (await admin.tokens.add({ name, read: prefixes, write: prefixes })).secret
    importer = await add('importer', 'shop/', 'import-progress/')
    const token = await add('shop', 'shop/')
    db = await connect({ servers, token })
    await db.run(reset)
    await admin.backup(file('backup'))
    vi.stubEnv('DECREE_SERVER_IP', servers)
    vi.stubEnv('DECREE_TOKEN', token)
  }, 120_000)

  beforeEach(async () => {
    await db.run(reset)
  })

  afterAll(async () => {
    vi.unstubAllEnvs()
    await db?.close()
    await server?.stop()
    await postgres?.stop()
    rmSync(directory, { recursive: true })
  })

  test('restores missing entries, and then the exact state', async () => {
    await db.run('put "shop/a" 9; put "shop/new" 9; delete "shop/owned"; delete "shop/lease";')
    const restore = `restore ${file('backup')} shop/`
    expect(JSON.parse(await client(`${restore} --check --json`))).toMatchObject({ missing: 2, written: 0 })
    await client(restore)
    expect(await client('scan shop/')).toBe('shop/a\t9\nshop/lease\t2\nshop/new\t9\nshop/owned\t3\n')
    await client(`${restore} --exact --yes`)
    expect(await client('scan shop/')).toBe(SAVED)
  })

  test('deletes the prefix', async () => {
    await client('delete shop/ --yes')
    expect(await client('scan shop/')).toBe('')
  })

  test('migrates, with a progress key under the prefix', async () => {
    writeFileSync(file('m.decree'), 'module m; export program up(name: string, n: any) { put name n + 1; }')
    const migrate = `migrate shop/a ${file('m.decree')} --progress-key shop/progress`
    await client(`${migrate} --dry-run`)
    await client(`${migrate} --yes`)
    expect(await client('get shop/a')).toBe('2\n')
  })

  test('exports, and imports from standard input. A file also needs import-progress/', async () => {
    await db.run('delete "shop/lease";')
    const exported = await client('export shop/')
    writeFileSync(file('shop.jsonl'), exported)
    writeFileSync(file('token'), importer)
    for (const line of ['import - --format jsonl', `import ${file('shop.jsonl')} --token-file ${file('token')}`]) {
      await client('put shop/a 9')
      await client(line, exported)
      expect(await client('get shop/a')).toBe('1\n')
    }
    expect((await runClient(['import', file('shop.jsonl')])).stderr).toContain('import-progress/')
  })

  test('takes a lock, and reads the status', async () => {
    await using _lock = await db.lock('report', { prefix: 'shop/' })
    expect(await client('scan shop/lock/ --keys-only')).toContain('report')
    expect(await client('status')).toContain('leader')
  })
})
