// The commands that compare stored records with declared keys: verify, deploy and import.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { clientCommand } from '../../client/cli/command.ts'
import { float, key } from '../../client/index.ts'
import { openLocal, startCluster } from '../../client/local.ts'
import { connectPostgres } from '../../client/postgres.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { startWithFrontends } from '../support/frontends.ts'
import { PostgresServer } from '../support/postgres-server.ts'

const moduleWith = (declarations: string) => `module m; ${declarations} export program p() {}`
const TASK = 'type Tag = {name: string}; key task("task", org: string, id: string): {title: string, tags: [Tag]};'
const BY_DUE = moduleWith(`${TASK.replace('title', 'due: int?, title')} index byDue of task(due);`)

const directory = mkdtempSync(join(tmpdir(), 'decree-records-'))
function save(name: string, text: string): string {
  writeFileSync(join(directory, name), text)
  return join(directory, name)
}

let postgres: PostgresServer
let schemas = 0
beforeAll(async () => {
  postgres = await PostgresServer.start()
})
afterAll(async () => {
  rmSync(directory, { recursive: true })
  await postgres.stop()
})

describe.each([
  ['an embedded store', () => openLocal()],
  ['PostgreSQL', () => connectPostgres(postgres.url(), { schema: `s${++schemas}` })],
])('%s', (_, open) => {
  it('verify counts each record once, and names the first misfits of each declaration', async () => {
    await using db = await open()
    await db.load(Array.from({ length: 1_200 }, (_, n) => [key('order', n), { cents: n < 1_188 ? n : float(n) }]))
    await db.load([
      [key('order', 1, 'line', -2.5), 1],
      ['order/7', { cents: 1 }],
      [key('order', 2, 'note'), { cents: 1 }],
      ['tag/50%', 'x'],
      ['tag/a%2Fb', 'y'],
      ['count', 'many'],
      ['country', 'unrelated'],
    ])
    const source = moduleWith(`key order("order", id: int): {cents: int}; key count("count"): int;
      key line("order", id: int, "line", at: float): float; key tag("tag", name: string): "x" | "y";`)
    const { keys, ...total } = await db.modules.verify(source)
    expect(total).toEqual({ records: 1_206, misfits: 16 })
    expect(keys.map(({ name, records, misfits, examples }) => [name, records, misfits, examples.length])).toEqual([
      ['order', 1_202, 14, 10],
      ['count', 1, 1, 1],
      ['line', 1, 0, 0],
      ['tag', 2, 1, 1],
    ])
    expect(keys[0]?.examples.slice(0, 2)).toEqual([
      { key: key('order', 2, 'note'), problem: 'the key does not match order("order", id: int): it has 3 parts' },
      { key: key('order', 1_188), problem: 'the value.cents must be int, not float' },
    ])
    expect(await db.modules.verify(source, { prefix: 'tag/a' })).toMatchObject({ records: 1, misfits: 0 })
    await expect(db.modules.verify(source, { prefix: 'other/' })).rejects.toThrow('declares no keys with the prefix')
    expect(await db.modules.list()).toEqual([])
  })

  it('a strict deployment reports omitted records and the keys of other modules together', async () => {
    await using db = await open()
    await db.modules.deploy(moduleWith(TASK))
    await db.modules.deploy(`module other; ${TASK.replace('title', 'due: string?, title')} export program p() {}`)
    await db.put('task/north/a', { title: 'A', tags: [] })
    await expect(db.modules.deploy(BY_DUE, { strict: true })).rejects.toThrow(
      /leaves out 1 of 1.*m and other disagree/s,
    )
  })

  it.each([
    ['a required field', TASK.replace('title', 'due: int, title'), 'the value.due must be int, not null'],
    ['a named type', TASK.replace('name: string', 'name: int'), 'the value.tags[0].name must be int'],
    ['a new first part', TASK.replace('"task"', '"job"'), 'but no declaration of the new version'],
    ['a further part', TASK.replace('id: string', 'id: string, n: int'), 'it has 3 parts'],
    ['the type of a part', TASK.replace('id: string', 'id: int'), 'the part id must be int, not string'],
    ['swapped parts', TASK.replace('org: string, id: string', 'id: string, org: string'), 'the part id has moved'],
    ['a removed key', '', 'but no declaration of the new version'],
  ])('deploy needs force if records become unreadable through %s', async (_, next, problem) => {
    await using db = await open()
    await db.modules.deploy(moduleWith(TASK))
    await db.put('task/north/a', { title: 'A', tags: [{ name: 'x' }] }, { ttlMs: 600_000 })
    await expect(db.modules.deploy(moduleWith(next))).rejects.toThrow(problem)
    expect((await db.modules.get('m'))?.source).toBe(moduleWith(TASK))
    expect(await db.modules.verify(moduleWith(next), { previous: moduleWith(TASK) })).toMatchObject({ misfits: 1 })
    await db.modules.deploy(moduleWith(next), { force: true })
    expect((await db.modules.get('m'))?.source).toBe(moduleWith(next))
  })
})

it('deploy reads only changed declarations, and ignores records that were unreadable before', async () => {
  await using db = await openLocal()
  await db.put('task/north/a', { tags: [] })
  await db.modules.deploy(moduleWith(''))
  await expect(db.modules.deploy(moduleWith(TASK))).rejects.toThrow('"task/north/a": the value.title must be string')
  await db.modules.deploy(moduleWith(TASK), { force: true })
  const checked: number[] = []
  const onProgress = (records: number) => checked.push(records)
  const renamed = 'type L = {name: string}; key job("task", org: string, id: string): {tags: [L], title: string};'
  await db.modules.deploy(moduleWith(renamed), { onProgress })
  expect(checked).toEqual([])
  await db.modules.deploy(moduleWith(TASK.replace('title', 'due: int?, title')), { onProgress })
  expect(checked).toEqual([1])
})

it('deploy reports broken signatures and unreadable records together', async () => {
  await using db = await openLocal()
  await db.modules.deploy('module m; key n("n"): int; export program old() {}')
  await db.put('n', 1)
  await expect(db.modules.deploy(moduleWith('key n("n"): bool;'))).rejects.toThrow(/is removed.*must be bool/s)
})

it('verify includes owned records until they expire, and needs no token in a local cluster', async () => {
  await using cluster = await startCluster({ nodes: 1 })
  const db = await cluster.connect()
  await cluster.tokens.add({ name: 'ops', admin: true })
  await db.run('put "lease" 1 ttl 1h; put "north/n" "x" ttl "lease"; put "south/n" 1;')
  const source = moduleWith('key n(org: string, "n"): int;')
  expect(await cluster.modules.verify(source)).toMatchObject({ records: 2, misfits: 1 })
  await cluster.advance(7_200_000)
  expect(await cluster.modules.verify(source)).toMatchObject({ records: 1, misfits: 0 })
})

describe('the commands', () => {
  const SHOP = `module shop;
    key customer("customer", id: int): {id: int, zip: string, note: string?};
    key stock("stock", site: "north" | "south", sku: string): int;
    export program read(): any { return [get customer(7), get stock("north", "M8/20")]; }`

  async function start() {
    const node = await startWithFrontends()
    onTestFinished(() => node.stop())
    const client = (...args: string[]) => runClient(['--server-ip', node.address, ...args])
    const read = async () => (await node.db.run(SHOP)).value
    return { ...node, client, read, shop: save('shop.decree', SHOP) }
  }

  it('deploy rejects an index of a new field, unless the user accepts it', async () => {
    const { client, db, address } = await start()
    const old = save('old.decree', moduleWith(TASK))
    const next = save('next.decree', BY_DUE)
    const omitted = expect.stringContaining('the index byDue leaves out 1 of 1 record, because due is absent')
    const onTerminal = async (answer: string, ...options: string[]) => {
      const terminal = () => Object.assign(new PassThrough(), { isTTY: true })
      const streams = { stdin: terminal().end(answer), stdout: terminal(), stderr: terminal() }
      await client('deploy', old)
      return clientCommand(['--server-ip', address, 'deploy', next, ...options], streams)
    }
    await db.put('task/north/a', { title: 'A', tags: [] })
    expect([await onTerminal('y\n'), await onTerminal('', '--yes'), await onTerminal('n\n')]).toEqual([0, 0, 1])
    expect(await onTerminal('y\n', '--strict')).toBe(1)
    expect(await client('deploy', next)).toEqual({ status: 1, stdout: '', stderr: omitted })
    expect(await client('deploy', next, '--yes')).toEqual({ status: 0, stdout: omitted, stderr: omitted })
    expect(await client('verify', next)).toEqual({ status: 0, stdout: omitted, stderr: '' })
  })

  it('import builds keys by a declaration, and rejects the lines that do not fit', async () => {
    const { client, read, shop, db } = await start()
    const customers = save('c.csv', 'ID,zip,note,age\n7,80331,,3\n8,,12,\nx,1,,\n')
    const first = await client('import', customers, '--module', shop, '--as', 'customer')
    expect(first).toMatchObject({ status: 1, stdout: expect.stringContaining('imported 2 entries') })
    expect(first.stderr).toContain('c.csv:4: the part id of the key must be int, not string')
    expect(first.stderr).toContain('the field "age" is stored, but customer does not declare it')
    expect(await db.get(key('customer', 8))).toEqual({ id: 8, zip: '', note: '12' })

    const rows = [
      { at: 'north', item: 'M8/20', value: 5, $expires: Date.now() + 600_000 },
      { at: 'north', item: 12, value: 1 },
      { at: 'west', item: 'a', value: 1 },
      { at: 'south', item: 'a', value: 1.5 },
      { at: 'south', value: 1 },
    ]
    const stock = save('s.jsonl', rows.map((row) => JSON.stringify(row)).join('\n'))
    const second = await client('import', stock, '--module', shop, '--as', 'stock', '--key', 'at,item')
    expect(second.stderr).toMatch(/:3: .*not "west"\n.*:4: the value must be int, not float\n.*:5: .*sku .* missing/)
    expect(await read()).toEqual([{ id: 7, zip: '80331', age: 3 }, 5])
    expect((await db.run('return expires key("stock", "north", "M8/20");')).value).not.toBeNull()
    expect(await client('verify', shop)).toEqual({
      status: 0,
      stdout: 'customer: 2 records\nstock: 2 records\n',
      stderr: '',
    })
    const exported = save('all.jsonl', (await client('export')).stdout)
    expect(await client('import', exported, '--module', shop)).toMatchObject({ status: 0, stderr: '' })
  })

  it('import matches headers to fields in any case, and rejects a point that may separate thousands', async () => {
    const { client, db } = await start()
    const module = save('m.decree', 'module m; key user("user", id: string): {email: string?, pay: float?};')
    const run = (text: string) => client('import', save('u.csv', text), '--module', module, '--as', 'user')
    expect(await run('ID,Email,Pay\na,007,12.000\n')).toMatchObject({ status: 0, stderr: '' })
    expect(await db.get('user/a')).toEqual({ email: '007', pay: 12 })
    expect(await run('ID,Email,email,Pay\na,x,y,high\n')).toMatchObject({ status: 0 })
    expect(await db.get('user/a')).toEqual({ Email: 'x', email: 'y', Pay: 'high' })
    expect(await run('id;email;pay\na;1.000;0.125\n')).toMatchObject({ status: 0, stderr: '' })
    expect(await run('id;pay\na;12.000\n')).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('"pay" has 12.000, which is ambiguous'),
    })
  })

  it('import rejects the rows that a deployed module would miss, or warns once if they are allowed', async () => {
    const { client, shop } = await start()
    const args = ['import', save('c.csv', 'id,zip\n7,a\n8,b\n'), '--key', 'id', '--prefix', 'customer/']
    expect(await client(...args, '--module', shop)).toMatchObject({
      status: 1,
      stdout: expect.stringContaining('imported 0 entries'),
    })
    await client('deploy', shop)
    expect(await client(...args)).toMatchObject({ status: 1, stdout: expect.stringContaining('imported 0 entries') })
    const { status, stderr } = await client(...args, '--allow', 'unreadable')
    expect([status, stderr.match(/warning: .*?:/g)]).toEqual([
      0,
      ['warning: the deployed module shop cannot read "customer/7":'],
    ])
    const verified = await client('verify', shop, '--json')
    expect([verified.status, JSON.parse(verified.stdout)]).toMatchObject([1, { status: 'misfits', misfits: 2 }])
  })

  it('a prefix token can import by a declaration, and verifies only with --prefix', async () => {
    const node = await start()
    const { shop, admin, address } = node
    const ops = save('ops', (await admin.tokens.add({ name: 'ops', admin: true })).secret)
    const rights = ['customer/', 'import-progress/'].flatMap((prefix) => ['--read', prefix, '--write', prefix])
    const added = await node.client('--token-file', ops, 'token', 'add', 'crm', '--json', ...rights)
    const token = save('crm', JSON.parse(added.stdout).secret)
    const client = (...args: string[]) => runClient(['--server-ip', address, '--token-file', token, ...args])
    const rows = save('c.csv', 'id,zip\n7,a\n')
    expect(await client('import', rows, '--module', shop, '--as', 'customer')).toMatchObject({ status: 0 })
    expect(await client('verify', shop, '--json')).toMatchObject({
      status: 1,
      stdout: expect.stringContaining('not_allowed'),
    })
    expect(await client('verify', shop, '--prefix', 'customer/')).toMatchObject({ stdout: 'customer: 1 record\n' })
    expect(await client('import', rows, '--key', 'id', '--prefix', 'customer/')).toMatchObject({ stderr: '' })
    expect((await node.client('--token-file', ops, 'deploy', shop)).stderr).toContain('"customer/7"')
  })
})
