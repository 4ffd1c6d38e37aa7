import { expect, test } from 'vitest'
import { shareSite } from './site.ts'

const site = shareSite()

test('a service uses a prepared schema, whoever else runs the command, and readers see only declared fields', async () => {
  const { postgres, db, mirrors, deploy } = site
  const user = 'key user("app", id: string): {name: string, cards: [{[string]: {last: int}}]};'
  await deploy('app', user)
  await db.put('app/ann', { name: 'Ann', hash: 'secret', cards: [{ visa: { last: 4, number: 'secret' } }] })
  await db.put('app/secret/token', 1)
  postgres.query(`CREATE USER service; CREATE USER analyst; CREATE SCHEMA app AUTHORIZATION service;
    GRANT USAGE ON SCHEMA app TO analyst;
    ALTER DEFAULT PRIVILEGES FOR ROLE service IN SCHEMA app GRANT SELECT ON TABLES TO analyst`)
  const runAs = (role: string) => Object.assign(mirrors, { url: postgres.url('postgres', role) }).once('app')
  expect(await runAs('postgres')).toMatchObject({ status: 5, stdout: expect.stringContaining('except for 1 record') })
  expect(await runAs('analyst')).toMatchObject({ status: 1, stderr: expect.stringContaining('belongs to service') })
  await deploy('app', user.replace('name: string', 'name: string, age: int?'))
  postgres.query('GRANT SELECT ON ALL TABLES IN SCHEMA app TO analyst')
  expect(await runAs('service')).toMatchObject({ status: 5, stderr: expect.stringContaining('are revoked') })
  const readable =
    postgres.query(`SET ROLE analyst; SELECT query_to_xml(format('TABLE app.%I', table_name), false, true, '')
    FROM information_schema.tables WHERE table_schema = 'app'`)
  expect(readable).toContain('[{"visa": {"last": 4}}]')
  expect(readable).not.toContain('secret')
})

test('--verify finds each kind of difference, --rebuild repairs them, and a write in SQL resets the status', async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('audit', 'key n("n", id: int): int;')
  await db.run('for id in range(1200) { put key("n", id) id; }')
  expect(await mirrors.once('audit')).toMatchObject({ status: 0 })
  await db.run('put key("n", 7) 0; delete key("n", 8); put key("n", 2000) 0;')
  const verify = async () => {
    const { status, stdout } = await mirrors.once('audit', '--verify', '--json')
    return { ...JSON.parse(stdout), status }
  }
  expect(await verify()).toMatchObject({ status: 0, compared: 1_198, changed: 3, differences: 0 })
  postgres.query(`SET decree.mirror = 'on'; DELETE FROM audit._raw_n WHERE value = '1199';
    UPDATE audit._raw_n SET value = '0' WHERE value = '600';
    INSERT INTO audit._raw_n VALUES ('n/9', '{}', '1'); DELETE FROM audit._typed_n WHERE id = 1`)
  const examples = [/600" differs/, /1199" is missing/, /"n\/9" is in the copy, but not/, /view n has 4 /]
  expect(await verify()).toMatchObject({ status: 5, examples: examples.map((text) => expect.stringMatching(text)) })
  expect(await mirrors.once('audit', '--rebuild')).toMatchObject({ status: 0 })
  expect(await verify()).toMatchObject({ status: 0, compared: 1_200 })
  const deletion = 'DELETE FROM audit.n WHERE id = 1'
  for (const write of ['TRUNCATE audit._raw_n', deletion, `SET session_replication_role = replica; ${deletion}`])
    expect(postgres.query(`BEGIN; ${write}; SELECT current_at, complete FROM audit._status`)).toMatch(/\n\|f$/)
})
