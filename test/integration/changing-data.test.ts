import { expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { program } from '../../client/index.ts'
import { startCluster } from '../../client/local.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { startWithFrontends } from '../support/frontends.ts'
import { DRY, describeStores, migration, sumOf, TIMES_100 } from './filled-stores.ts'

describeStores((_, filled) => {
  it('two copies of a migration change each key once, and a third changes nothing', async () => {
    const db = await filled(300)
    const both = await Promise.all([db.migrate('n/', TIMES_100), db.migrate('n/', TIMES_100)])
    expect(both).toMatchObject([{ keys: 300 }, { keys: 300 }])
    expect(await db.migrate('n/', TIMES_100)).toMatchObject({ wasFinished: true, hasProgramChanged: false })
    await expect(db.migrate('n', TIMES_100)).rejects.toThrow('the progress for the prefix "n/"')
    expect(await sumOf(db)).toBe(30_000)
  })

  it('a migration changes nothing if it would make a key permanent, unless that is allowed', async () => {
    const db = await filled(300)
    await db.touch('n/399', 600_000)
    const source = migration('put k v + 1;')
    await expect(db.migrate('n/', source)).rejects.toThrow('ttl keep')
    expect([await sumOf(db), await db.count('')]).toEqual([300, 300])
    expect(await db.migrate('n/', source, { allowPermanent: true })).toMatchObject({ keys: 300, madePermanent: 1 })
  })

  it('a migration stops at a key that began to expire after the dry run', async () => {
    const db = await filled(30)
    await db.modules.deploy('module app; key n("n", id: string): int; export program p() {}')
    const onUnreadable = async () => void (await db.touch('n/110', 600_000))
    await expect(db.migrate('n/', migration('put k "text";'), { onUnreadable })).rejects.toThrow(/n\/110.*ttl keep/)
    expect((await db.run('return expires "n/110";')).value).not.toBeNull()
  })

  it('a migration changes nothing if a module could not read its last record, unless that is allowed', async () => {
    const db = await filled(300)
    await db.modules.deploy('module app; key n("n", id: string): int; export program p() {}')
    const source = migration('if k == "n/399" { put k "text"; } else { put k 2; }')
    await expect(db.migrate('n/', source)).rejects.toThrow('app cannot read "n/399"')
    expect([await sumOf(db), await db.count('')]).toEqual([300, 300])
    expect(await db.migrate('n/', source, { allowUnreadable: true })).toMatchObject({ keys: 300 })
  })

  it('a different program is not reported as finished', async () => {
    const db = await filled(3)
    await db.migrate('n/', TIMES_100)
    await expect(db.migrate('n/', migration('put k 0;'))).rejects.toThrow('a different program has already finished')
  })

  it('a migration skips and counts new keys on both sides of its position, even if they are overwritten', async () => {
    const db = await filled(300)
    const move = 'delete k; put ("n/z" + k) v * 100;'
    await expect(db.migrate('n/', migration(`if k == "n/148" { abort 0; } ${move}`))).rejects.toThrow('n/148')
    await db.run('put "n/zn/100" 100; put "n/399" 2; put "n/0" 0; put "n/200a" 0; delete "n/355";')
    await db.put('n/200a', 1)
    expect(await db.migrate('n/', migration(move))).toMatchObject({ keys: 299, skipped: 301 })
    expect([await sumOf(db), await db.count('migration/')]).toEqual([30_001, 1])
  })

  it('a dry run of a migration reports the writes and a lost expiry time, and stores nothing', async () => {
    const db = await filled(30)
    await db.touch('n/100', 600_000)
    const { writes, madePermanent } = await db.migrate('n/', migration('put k v + 1;'), DRY)
    expect([writes?.count, writes?.first.length, madePermanent]).toEqual([30, 20, 1])
    expect(writes?.first[0]).toEqual({
      key: 'n/100',
      before: { value: 1, expiresMs: expect.any(Number) },
      after: { value: 2 },
    })
    expect([await sumOf(db), await db.count('')]).toEqual([30, 30])
    expect(await db.migrate('n/', TIMES_100)).toMatchObject({ madePermanent: 0 })
  })

  it('a dry run of a program or call returns the value and the writes', async () => {
    const db = await filled(1)
    const body = 'delete "n/100"; put "a" [1]; return 7;'
    await db.modules.deploy(`module m; export program f() { ${body} }`)
    const writes = [
      { key: 'a', before: null, after: { value: [1] } },
      { key: 'n/100', before: { value: 1 }, after: null },
    ]
    expect(await db.run(body, {}, DRY)).toMatchObject({ status: 'dry_run', value: 7, writes })
    expect(await db.call('m.f', {}, DRY)).toMatchObject({ status: 'dry_run', value: 7, writes })
    expect(await db.run('put "a" 1; abort 2;', {}, DRY)).toMatchObject({ status: 'aborted', value: 2, writes: [] })
    await expect(db.run('put;', {}, DRY)).rejects.toMatchObject({ code: 'syntax_error' })
    await expect(db.put('a', 1, { ...DRY, timeoutMs: 9_000 })).rejects.toThrow('dryRun')
    await expect(db.delete('n/100', { ...DRY, timeoutMs: 9_000 })).rejects.toThrow('dryRun')
    expect((await db.run('return scan "";')).value).toEqual([['n/100', 1]])
  })
})

async function startSecured() {
  const cluster = await startCluster({ nodes: 1 })
  onTestFinished(() => cluster.close())
  await cluster.tokens.add({ name: 'ops', admin: true })
  await cluster.modules.deploy('module m; export program f() { put "open/copy" get "secret"; return caller(); }')
  const root = await cluster.connect()
  await root.run('put "secret" 1; put "open/owner" 1; put "hidden" 1 ttl "open/owner"; put "open/k" 1 ttl "secret";')
  const { secret } = await cluster.tokens.add({ name: 'app', read: ['open/'], write: [''], call: ['m.f'] })
  return { tokens: cluster.tokens, root, db: await cluster.connect({ token: secret }) }
}

it('a dry run shows a token nothing that it may not read', async () => {
  const { db, tokens } = await startSecured()
  for (const text of ['put "secret" 2;', 'delete ("abs" + "ent");', 'call m.f'])
    await expect(db.run(text, {}, DRY)).rejects.toMatchObject({ code: 'not_allowed' })
  expect((await db.run('delete "open/owner"; delete "open/k";', {}, DRY)).writes).toEqual([
    { key: 'open/k', before: { value: 1, owner: '\0' }, after: null },
    { key: 'open/owner', before: { value: 1 }, after: null },
  ])
  await tokens.update('app', { read: [''], call: ['m.f'] })
  expect((await db.call('m.f', {}, DRY)).writes).toMatchObject([{ key: 'open/copy' }])
})

it('caller() names the token, whose rights can change while it is in use', async () => {
  const { db, root, tokens } = await startSecured()
  expect([(await db.call('m.f')).value, (await root.call('m.f')).value]).toEqual(['app', null])
  expect(await tokens.update('app', { read: ['secret'], call: ['m.g'] })).toEqual({ unmatchedGrants: ['m.g'] })
  expect(await db.get('secret')).toBe(1)
  await expect(db.call('m.f')).rejects.toMatchObject({ code: 'not_allowed' })
  await expect(tokens.update('ops', {})).rejects.toThrow('last token')
  await expect(tokens.update('app', { call: ['m'] })).rejects.toMatchObject({ code: 'invalid_argument' })
})

it('the command line and HTTP have dry runs and token updates', async () => {
  const { address, admin, db, http, stop } = await startWithFrontends()
  onTestFinished(stop)
  const client = (...args: string[]) => runClient(['--server-ip', address, ...args])
  await db.put('a', 1)
  await admin.modules.deploy('module m; export program f() { put "a" 2.0; }')
  const stdout = '- "a" 1\n+ "a" 2.0\ndry run: 1 write; nothing was committed\n'
  expect(await client('--dry-run', '-e', 'put "a" 2.0;')).toMatchObject({ status: 0, stdout })
  expect(await client('call', 'm.f', '--dry-run')).toMatchObject({ status: 0, stdout })
  await expect(client('delete', 'a', '--yes', '--dry-run')).rejects.toThrow('--dry-run cannot be used with delete')
  const result = { status: 'dry_run', writes: [{ key: 'a', before: { value: 1 }, after: { value: 2 } }] }
  for (const [url, payload] of Object.entries({ '/v1/dry-run': { program: 'put "a" 2;' }, '/v1/dry-run/m.f': {} }))
    expect((await http.inject({ method: 'POST', url, payload })).json()).toMatchObject(result)
  expect(await db.get('a')).toBe(1)

  const headers = { authorization: `Bearer ${(await admin.tokens.add({ name: 'ops', admin: true })).secret}` }
  await http.inject({ method: 'POST', url: '/v1/tokens', headers, payload: { name: 'app', write: ['a'] } })
  await http.inject({ method: 'PUT', url: '/v1/tokens/app', headers, payload: { read: ['b'] } })
  expect((await http.inject({ url: '/v1/tokens', headers })).json().tokens[1]).toMatchObject({ read: ['b'], write: [] })
})

it('a write that has no dry run rejects the option', async () => {
  const { admin, db, stop } = await startWithFrontends()
  onTestFinished(stop)
  const options = { ...DRY, timeoutMs: 9_000 }
  const numbers = db.collection('n/', z.number())
  for (const write of [
    () => numbers.put('a', 1, options),
    () => numbers.change('a', () => 1, options),
    () => numbers.delete('a', options),
    () => admin.restore('file', options),
    () => admin.modules.remove('m', options),
    () => admin.tokens.add({ name: 'ops', admin: true }, options),
  ])
    await expect(write()).rejects.toThrow('dryRun')
  await expect(Reflect.apply(db.run, db, [program`put "a" 1;`, {}, DRY])).rejects.toThrow('second argument')
  await expect(admin.tokens.add(JSON.parse('{"name": "shop", "read": "shop/"}'))).rejects.toThrow('must be lists')
})
