import { Client } from 'pg'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { restoreBackup } from '../../client/admin/backup/restore.ts'
import { connectPostgres } from '../../client/postgres.ts'
import { callerWith } from '../../node/access/index.ts'
import { keysOfModule } from '../../node/codec/modules.ts'
import type { RedactedFailure } from '../../node/exec/index.ts'
import { kindOfText } from '../../node/exec/program-text.ts'
import { deploymentOf, storedModule } from '../../node/exec/testing/stored-module.ts'
import { type EngineOptions, PostgresEngine } from '../../node/postgres/index.ts'
import { BackupPiece, type RestoreRequest } from '../../proto/gen/decree/v1/store.ts'
import { LEVEL, PREVIOUS_RELEASE } from '../../proto/wire/features.ts'
import { PostgresServer } from '../support/postgres-server.ts'

/** A module whose `add` program is nested deeply enough to be parsed on the parser thread. */
const counter = (step: number) => `module counter;
export program add(name: string) {
  put key("count", name) (get key("count", name)) + ${'('.repeat(13)}${step}${')'.repeat(13)};
  return get key("count", name);
}
export program fail() { return int("secret"); }`

let server: PostgresServer
beforeAll(async () => {
  server = await PostgresServer.start()
})
afterAll(() => server.stop())

const connectTo = (schema: string) => connectPostgres(server.url(), { schema, noteWarnings: false })
const metaOf = (schema: string, column: string) => server.query(`SELECT ${column} FROM ${schema}.meta`).trim()

async function engineOn(schema: string, options: Partial<EngineOptions> = {}): Promise<PostgresEngine> {
  const engine = await PostgresEngine.open({ url: server.url(), schema, ...options })
  onTestFinished(() => engine.stop())
  return engine
}

test('a call runs the version that another process has just deployed', async () => {
  await using admin = await connectTo('versions')
  await using db = await connectTo('versions')
  await admin.modules.deploy(counter(1))
  expect(await db.call('counter.add', { name: 'a' })).toMatchObject({ value: 1 })
  await admin.modules.deploy(counter(10))
  expect(await db.call('counter.add', { name: 'a' })).toMatchObject({ value: 11 })
  expect(await db.run('return len(scan "");')).toMatchObject({ value: 1 })
  await admin.modules.remove('counter')
  await expect(db.call('counter.add', { name: 'a' })).rejects.toMatchObject({ code: 'unknown_program' })
})

test("a repeated call fetches its keys and the module's summary in one query, and skips the module itself", async () => {
  await using db = await connectTo('prefetch')
  await db.modules.deploy(counter(1))
  await db.call('counter.add', { name: 'a' })
  const query = vi.spyOn(Client.prototype, 'query')
  onTestFinished(() => query.mockRestore())
  await db.call('counter.add', { name: 'b' })
  const fetched = query.mock.calls
    .map(([sent]) => sent as unknown as { text: string; values: Buffer[][] })
    .filter(({ text }) => text.includes('WHERE key = ANY'))
    // Every batch first fetches the access tokens and the list of indexes. Ignore those keys.
    .map(({ values: [keys = []] }) => keys.slice(2).map(String))
    .filter((keys) => keys.length > 0)
  expect(fetched).toEqual([[keysOfModule('counter')[0], 'count/b']])
})

test('the first deployment changes both columns that older servers check, but keeps the cluster id', async () => {
  await using db = await connectTo('fence')
  await db.modules.list()
  expect(metaOf('fence', 'format')).toBe('1')
  const id = metaOf('fence', 'store')
  await db.modules.deploy(counter(1))
  await db.modules.deploy(counter(2))
  expect(metaOf('fence', 'format')).toBe('8')
  expect(metaOf('fence', 'store')).not.toBe(id)
  expect(await (await engineOn('fence')).status()).toMatchObject({ cluster: id })
})

test('a module that needs the latest level is rejected while a process of the previous release is connected', async () => {
  const engine = await engineOn('leveled')
  const old = new Client({ connectionString: server.url(), application_name: `decree level ${PREVIOUS_RELEASE.level}` })
  await old.connect()
  const deploy = async (step: number, level: number) =>
    (await engine.manageModules({ type: 'deploy', ...deploymentOf(storedModule(counter(step)), [], level) }, undefined))
      .why
  expect(await deploy(1, PREVIOUS_RELEASE.level)).toBe('')
  expect(await deploy(2, LEVEL).finally(() => old.end())).toContain('upgrade all nodes first')
  await vi.waitFor(async () => expect(await deploy(2, LEVEL)).toBe(''), 10_000)
})

test('modules and grants survive a backup, and errors are redacted', async () => {
  const admin = callerWith('admin')
  const service = callerWith('service')
  const source = await engineOn('source')
  const token = { name: 'admin', hash: admin.hash, read: [], write: [], isAdmin: true, expiresMs: null }
  await source.changeTokens({ type: 'add', token }, admin)
  const granted = { ...token, name: 'service', hash: service.hash, isAdmin: false, call: ['counter.fail'] }
  await source.changeTokens({ type: 'add', token: granted }, admin)
  expect(metaOf('source', 'format')).toBe('2')
  await using db = await connectTo('source')
  await db.modules.deploy(counter(1))
  const pieces: BackupPiece[] = []
  for await (const piece of source.backup()) pieces.push(BackupPiece.decode(piece))
  const head = pieces[0]?.state ?? expect.unreachable()
  expect(head.modules).toBe(true)

  const logged: RedactedFailure[] = []
  const target = await engineOn('target', { logRedacted: (failure) => logged.push(failure) })
  async function* read() {
    yield pieces.flatMap(({ entries }) => entries)
  }
  const send = async (request: RestoreRequest) => {
    const { why, restored } = await target.restore(request)
    expect(why).toBe('')
    return restored
  }
  await restoreBackup({ head, trailer: { entries: head.entries, sha256: 'x' }, read }, send, () => undefined)
  expect(metaOf('target', 'format')).toBe('8')
  const kind = kindOfText('call counter.fail', new Map())
  const request = { session: 'x1', number: 1, acked: 0, deadlineMs: Number.POSITIVE_INFINITY, caller: service, kind }
  const response = await new Promise((resolve) => target.submit(request, resolve))
  expect(target.load().failures).toMatchObject([{ program: 'counter.fail', line: 6, count: 1 }])
  expect(target.failureTotals.get('counter.fail')).toBe(1)
  expect(logged).toMatchObject([{ details: expect.stringContaining('secret') }])
  expect(response).toMatchObject({
    message: expect.stringMatching(`^counter.fail failed at line 6; .* ${logged[0]?.id}$`),
  })
})

test('a response includes the notes generated at run time', async () => {
  await using db = await connectTo('notes')
  expect(await db.run('put ("user/" + $id) 1;', { id: null })).toHaveProperty('notes.length', 1)
  expect(await db.run('get ("user/" + $id);', { id: null })).toHaveProperty('notes.length', 1)
})
