import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { expect, test } from 'vitest'
import { credentialsOf } from '../../client/access.ts'
import { sendToLeader } from '../../client/admin/modules/transports.ts'
import { administer } from '../../client/admin.ts'
import { float, key } from '../../client/index.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connectSql, Mirrors } from './mirrors.ts'
import { shareSite } from './site.ts'

const site = shareSite()

test('values and names arrive exactly, in typed columns', async () => {
  const { postgres, db, mirrors, deploy } = site
  const odd = 'a"\'\\; --'
  const long = 'é'.repeat(40)
  await deploy(
    'typed',
    `key order("order", id: int, shop: string): {id: int, paidAt: int?, price: float, ok: bool, logo: bytes, tags: [int], xmin: int?,
       ${JSON.stringify(odd)}: string, "${long}1": string, "${long}2": "a" | "b"};
     key problems("problems"): string; key _status("status"): {};`,
  )
  const lowest = -(2n ** 63n)
  const highest = 2n ** 63n - 1n
  const text = ' "80331"\\u0000\r\n😀'
  const fields = { id: highest, price: 5e-324, ok: false, logo: Uint8Array.of(0, 255), tags: [highest] }
  await db.put(key('order', lowest, '007/%'), { ...fields, [odd]: text, [`${long}1`]: '', [`${long}2`]: 'b' })
  await db.put('problems', 'null')
  expect(await mirrors.once('typed')).toMatchObject({
    status: 0,
    stdout: `typed is current at revision ${await db.revision()}\n`,
  })
  await using sql = await connectSql(postgres)
  expect((await sql.query('SELECT *, tags::text FROM typed.order, typed.problems')).rows).toEqual([
    {
      id: `${lowest}`,
      shop: '007/%',
      id_2: `${highest}`,
      paid_at: null,
      price: 5e-324,
      ok: false,
      logo: Buffer.of(0, 255),
      tags: `[${highest}]`,
      xmin: null,
      [odd]: text,
      ['é'.repeat(26)]: '',
      [`${'é'.repeat(26)}_2`]: 'b',
      value: 'null',
    },
  ])
})

test('records that do not fit are reported until they are corrected, and stop nothing', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy(
    'unfit',
    'key row("row", id: string): {n: int, note: string?, data: bytes?, lines: [{[string]: {n: int?}}]?};',
  )
  const records = {
    a: { n: 1, lines: [{ x: { n: 1 } }] },
    aa: { n: 0, lines: [{ x: { n: '1' } }] },
    ab: { n: 0, lines: [{ x: Uint8Array.of(1) }] },
    b: { n: '2' },
    c: { n: 1.5 },
    d: { n: float(1e300) },
    e: { n: 4, note: 'x\0', '\0': 1 },
    f: 'text',
    g: { n: 8, data: { $bytes: 'a===' } },
    'h/more': { n: 16 },
    'i%00': { n: 32 },
  }
  await db.load(Object.entries(records).map(([id, record]) => [`row/${id}`, record] as const))
  const { status, stdout, stderr } = await mirrors.once('unfit')
  expect([status, stdout]).toEqual([5, expect.stringContaining('except for 10 records listed in unfit._problems')])
  expect(stderr).toContain('warning: "row/b": the value.n must be int, not string')
  expect(postgres.query('SELECT count(*), sum(n), max(note), count(data) FROM unfit.row')).toBe('10|45|x\ufffd|0')
  await db.run('delete scan "row/"; put "row/e" {n: 4};')
  expect(await mirrors.once('unfit')).toMatchObject({ status: 0, stderr: '' })
  expect(postgres.query('SELECT id, n FROM unfit.row')).toBe('e|4')
})

test("a new version waits for reports without stopping the copy, and keeps the user's objects", async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('shop', 'key item("item", id: string): {price: int, size: int}; key old("old"): int;')
  await db.run('put "item/tea" {price: 4, size: 1, colour: "green"}; put "old" 1; put "sale/a" 7;')
  mirrors.start('mirror', 'shop')
  await mirrors.prints('mirror', 'shop is current')
  postgres.query(`CREATE VIEW shop.sale AS SELECT price, size, value FROM shop.item, shop.old;
    CREATE INDEX by_size ON shop._typed_item (size);
    ALTER VIEW shop.item SET (security_barrier);
    CREATE ROLE analyst; GRANT USAGE ON SCHEMA shop TO analyst; GRANT SELECT ON shop.item TO analyst`)
  await using report = await connectSql(postgres)
  await report.query('BEGIN; SELECT * FROM shop.item')
  await deploy(
    'shop',
    'key item("item", sku: string): {colour: string, price: float}; key sale("sale", id: string): int;',
  )
  await mirrors.prints('mirror', 'when no query is using them')
  await db.run('put "old" 2; put "item/tea" {price: 4, size: 2, colour: "green"};')
  await mirrors.shows('SELECT *, (SELECT complete FROM shop._status) FROM shop.item, shop.sale_2', '|||a|7|f')
  await mirrors.kill('mirror')
  await report.query('COMMIT')
  expect(await mirrors.once('shop')).toMatchObject({ status: 5, stderr: expect.not.stringContaining('copying') })
  expect(postgres.query('SELECT problem FROM shop._problems ORDER BY 1').split('\n')).toEqual(
    ['item.price_old', 'item.size', 'old.value'].map(
      (column) => `the view shop.sale reads ${column}, which the module no longer declares`,
    ),
  )
  expect(mirrors.output('mirror').match(/(?<=copying all records of ).*/g)).toEqual(['item, old', 'item', 'sale_2'])
  expect(postgres.query('SELECT count(*) FROM shop.old')).toBe('0')
  expect(postgres.query('SET ROLE analyst; SELECT id, sku, colour, price / 8, price_old FROM shop.item')).toBe(
    'SET\n|tea|green|0.5|',
  )
  expect(postgres.query('SET enable_seqscan = off; EXPLAIN SELECT * FROM shop.item WHERE size = 1')).toContain(
    'by_size',
  )
  expect(postgres.query(`SELECT reloptions FROM pg_class WHERE relname = 'item'`)).toBe('{security_barrier=true}')

  postgres.query('DROP VIEW shop.item CASCADE; DROP TABLE shop._raw_old, shop._raw_sale_2 CASCADE')
  expect(await mirrors.once('shop')).toMatchObject({ status: 0 })
  expect(postgres.query('SELECT * FROM shop.item, shop.sale_2')).toBe('tea|green|4|a|7')
})

test('expiry arrives, and the status follows writes to other keys', async () => {
  const { db, mirrors, deploy } = site
  await deploy('visits', 'key visit("visit", id: string): int;')
  await db.run('put "visit/a" 1; put "visit/c" 4;')
  await db.put('visit/b', 2, { owner: 'visit/a' })
  mirrors.start('mirror', 'visits')
  await mirrors.shows('SELECT sum(value) FROM visits.visit', '7')
  await db.put('visit/a', 1, { ttlMs: 100 })
  await mirrors.shows('SELECT sum(value) FROM visits.visit', '4')
  await db.put('unrelated', 1)
  await mirrors.shows(
    `SELECT revision, current_at > '${new Date().toISOString()}' FROM visits._status`,
    `${await db.revision()}|t`,
  )
})

test('a foreign schema is rejected, and a token needs only rights to read until it is revoked', async () => {
  const { postgres } = site
  await using guarded = await ProcessCluster.start(1)
  await using own = new Mirrors(guarded.addresses, postgres)
  const file = (name: string, text: string) => {
    writeFileSync(join(own.directory, name), text)
    return join(own.directory, name)
  }
  const { secret: token } = await administer(guarded.addresses).tokens.add({ name: 'ops', admin: true })
  const reader = await administer({ servers: guarded.addresses, token }).tokens.add({
    name: 'reports',
    read: ['a/', 'archive-progress/'],
  })
  const once = (source: string, ...options: string[]) =>
    own.once(file('m.decree', source), '--token-file', file('token', reader.secret), ...options)
  const rejection = (text: string) => ({ status: 1, stderr: expect.stringContaining(text) })
  const keys = 'key b("a", "b"): int; key c("a", "c", n: int): int;'
  expect(await once(`module m; ${keys}`)).toMatchObject({ status: 0 })
  postgres.query('CREATE TABLE public.own ()')
  expect(await once(`module m; ${keys}`, '--schema', 'public')).toMatchObject(rejection('was not created by mirror'))
  expect(await once(`module n; ${keys}`, '--schema', 'm')).toMatchObject(rejection('is a copy of the module m'))
  expect(await once(`module n; ${keys} key d("d"): int;`)).toMatchObject(rejection('token with --read ""'))

  const admin = administer({ servers: guarded.addresses, token })
  await admin.modules.deploy(`module m; const salt = "hidden"; const fee = 2; ${keys} // hidden
    key d("a", "d"): {fee: int = fee, salt: int}; export program hidden() { return salt; }`)
  const get = (token: string, declarationsOnly: boolean) =>
    sendToLeader(
      { servers: guarded.addresses, credentials: credentialsOf({ token }) },
      { type: 'get', name: 'm', declarationsOnly },
    )
  const [declarations] = (await get(reader.secret, true)).modules
  expect(declarations?.source).toContain('const fee = 2')
  expect(inspect(declarations, { depth: null })).not.toContain('hidden')
  const other = await admin.tokens.add({ name: 'other', read: ['a/', 'archive-progress/m/'] })
  await expect(get(reader.secret, false)).rejects.toMatchObject({ code: 'not_allowed' })
  await expect(get(other.secret, true)).rejects.toMatchObject({ code: 'not_allowed' })

  own.start('mirror', 'm', '--token-file', file('token', reader.secret))
  await own.prints('mirror', 'is current')
  await admin.tokens.revoke('reports')
  await expect(own.died).rejects.toThrow(/exit status 1.*revoked/s)
})
