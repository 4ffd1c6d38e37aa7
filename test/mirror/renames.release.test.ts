// A developer renames, removes or migrates a field, or an operator renames a part's value.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { administer } from '../../client/admin.ts'
import { key } from '../../client/index.ts'
import { CLIENT, runCommand } from '../support/commands.ts'
import { connectSql } from './mirrors.ts'
import { shareSite } from './site.ts'

const site = shareSite()
const RULE = ['--archive', 'entry', '--by', 'at', '--older-than', '1h']
const OLD = { at: 1_700_000_000_000 }
const failure = (text: string) => ({ status: 1, stderr: expect.stringContaining(text) })

const deployFields = (module: string, fields: string) =>
  site.deploy(module, `key entry("${module}", id: int): {at: int, ${fields}};`)

test.each([
  { module: 'copied', steps: ['archive', 'put', 'copy', 'rename'] },
  { module: 'uncopied', steps: ['archive', 'put', 'rename'] },
  { module: 'unarchived', steps: ['put', 'copy', 'rename'] },
  { module: 'followed', steps: ['put', 'copy', 'rename', 'copy'] },
  { module: 'nested', steps: ['archive', 'put', 'copy', 'rename'] },
  { module: 'nested_followed', steps: ['put', 'copy', 'rename', 'copy'] },
] as const)('a record is not archived before its renamed field is migrated: $module', async ({ module, steps }) => {
  const { db, mirrors } = site
  const isNested = module.startsWith('nested')
  const deployField = (name: string) => deployFields(module, isNested ? `costs: {${name}: int?}` : `${name}: int?`)
  const actions = {
    archive: () => mirrors.once(module, ...RULE),
    put: () => db.put(key(module, 1), isNested ? { ...OLD, costs: { fee: 1 } } : { ...OLD, fee: 1 }),
    copy: () => mirrors.once(module),
    rename: () => deployField('feeCents'),
  }
  await deployField('fee')
  for (const step of steps) await actions[step]()
  expect(await mirrors.once(module, ...RULE)).toMatchObject(failure('migrate the records in Decree, and then'))
  expect(await db.count(`${module}/`)).toBe(1)
  expect(await mirrors.once(module, ...RULE, '--accept-changes')).toMatchObject({ status: 0 })
})

test("an archive does not begin before a variant's renamed field is migrated", async () => {
  const { db, mirrors, deploy } = site
  await db.put(key('varied', 1), { ...OLD, kind: 'card', fee: 1 })
  for (const field of ['fee', 'charge']) {
    const variants = `{kind: "card", at: int, ${field}: int?} | {kind: "wire", at: int, fee: int}`
    await deploy('varied', `key entry("varied", id: int): ${variants};`)
    expect(await mirrors.once('varied')).toMatchObject({ status: 0 })
  }
  expect(await mirrors.once('varied', ...RULE)).toMatchObject(failure('would hide or change values of fee'))
})

test.each([
  { module: 'top', type: 'NAME: int?', value: { fee: 1 } },
  { module: 'inside', type: 'costs: {NAME: int?}', value: { costs: { fee: 1 } } },
  { module: 'listed', type: 'costs: [{NAME: int?}]', value: { costs: [{}, { fee: 1 }] } },
  { module: 'mapped', type: 'costs: {[string]: {NAME: int?}}', value: { costs: { ann: { fee: 1 } } } },
])(
  'a rename that the schema has not followed stops the next version once: $module',
  async ({ module, type, value }) => {
    const { postgres, db, mirrors } = site
    await deployFields(module, '')
    await mirrors.once(module, ...RULE)
    await deployFields(module, type.replace('NAME', 'fee'))
    await db.put(key(module, 1), { ...OLD, ...value })
    const path = join(mirrors.directory, `${module}.decree`)
    writeFileSync(path, `module ${module}; key entry("${module}", id: int): {at: int};`)
    expect((await mirrors.once(path, ...RULE)).stdout).toContain('1 record archived')
    await deployFields(module, type.replace('NAME', 'charge'))
    expect(await mirrors.once(module)).toMatchObject(failure('change values of fee'))
    expect(await mirrors.once(module, '--accept-changes')).toMatchObject({ status: 0 })
    await deployFields(module, `memo: string?, ${type.replace('NAME', 'charge')}`)
    expect(await mirrors.once(module), 'a later version').toMatchObject({ status: 0 })
    // Version 0.9.0 has not checked the rows.
    postgres.query(`UPDATE ${module}._decree_mirror SET relations = relations::jsonb #- '{0,hidden}'`)
    expect(await mirrors.once(module), 'the upgrade').toMatchObject(failure('values of fee in the archived key'))
    await mirrors.once(module, '--accept-changes')
    await deployFields(module, `memo: string?, ${type.replace('NAME', 'charge: int?, fee')}`)
    expect(await mirrors.once(module), 'a reused name').toMatchObject(failure('the previously hidden fee'))
  },
)

test('a new field does not show what an earlier one has left in the archive', async () => {
  const { db, mirrors } = site
  await db.put(key('leftover', 1), { ...OLD, fee: 1, payer: { email: 'a' }, payee: { email: 'b' } })
  await deployFields('leftover', 'payer: {}, payee: {}')
  await mirrors.once('leftover', ...RULE)
  await deployFields('leftover', 'payer: {}, payee: {}, fee: int?')
  expect(await mirrors.once('leftover')).toMatchObject(failure('the previously hidden fee'))
  await mirrors.once('leftover', '--accept-changes')
  await deployFields('leftover', 'payer: {email: string?}, payee: {}, fee: int?')
  expect(await mirrors.once('leftover')).toMatchObject(failure('values of the previously hidden email in'))
})

test("a version that is rolled back before the mirror's first commit leaves no values behind", async () => {
  const { postgres, db, mirrors } = site
  await deployFields('fleeting', 'fee: int?')
  await mirrors.once('fleeting')
  await deployFields('fleeting', '')
  // The record that does not fit makes the mirror look for a new version before it commits.
  await db.run('put key("fleeting", 1) {at: 1, fee: 5}; put key("fleeting", 2) {at: "late"};')
  await using blocker = await connectSql(postgres)
  await blocker.query('BEGIN; LOCK fleeting._raw_entry IN SHARE MODE')
  const run = mirrors.once('fleeting')
  await mirrors.shows('SELECT count(*) FROM pg_locks WHERE NOT granted', '1')
  await deployFields('fleeting', 'fee: int?')
  await blocker.query('COMMIT')
  await run
  expect(postgres.query('SELECT sum(fee) FROM fleeting.entry')).toBe('5')
})

test('a rename stops the mirror while a change of the type still waits for a query', async () => {
  const { postgres, db, mirrors } = site
  await deployFields('queued', 'fee: int?')
  await db.put(key('queued', 1), { ...OLD, fee: 1 })
  await mirrors.once('queued', ...RULE)
  await using reader = await connectSql(postgres)
  await reader.query('BEGIN; TABLE queued.entry')
  await deployFields('queued', 'fee: float?')
  mirrors.start('mirror', 'queued')
  await mirrors.shows('SELECT complete FROM queued._status', 'f')
  await mirrors.kill('mirror')
  await reader.query('COMMIT')
  await mirrors.shows(`SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'`, '0')
  await deployFields('queued', 'charge: float?')
  expect(await mirrors.once('queued')).toMatchObject(failure('values of fee in the archived key'))
})

test.each([
  { module: 'old_name', file: 'key transfer("old_name", id: int): {costs: {fee: int?}};' },
  { module: 'old_inside', file: 'key entry("old_inside", id: int): {costs: {}};' },
])('an outdated file does not take a view back to its version: $module', async ({ module, file }) => {
  const { mirrors, deploy } = site
  const path = join(mirrors.directory, `${module}.decree`)
  writeFileSync(path, `module ${module}; ${file}`)
  await deploy(module, `key entry("${module}", id: int): {costs: {fee: int?}};`)
  for (const source of [path, path, module]) expect(await mirrors.once(source)).toMatchObject({ status: 0 })
  expect(await mirrors.once(path)).toMatchObject(failure('it may be outdated'))
})

test.each([
  ['any', '{country: string}'],
  ['{[string]: string}', '{country: string}'],
  ['[any]', '[{country: string}]'],
  ['{fee: int = 30}', '{[string]: int}'],
])('a file with the type %s does not stand in for the deployed %s', async (own, deployed) => {
  const path = join(site.mirrors.directory, 'loose.decree')
  writeFileSync(path, `module loose; key entry("loose", id: int): {at: int, payer: ${own}};`)
  await deployFields('loose', `payer: ${deployed}`)
  expect(await site.mirrors.once(path)).toMatchObject(failure("deploy or update the module's file"))
})

test('a column that SQL has dropped or converted comes back with its values, if it is still declared', async () => {
  const { postgres, db, mirrors } = site
  await deployFields('trimmed', 'fee: int?')
  await mirrors.once('trimmed')
  await deployFields('trimmed', '')
  await db.put(key('trimmed', 1), OLD)
  await mirrors.once('trimmed', ...RULE)
  postgres.query('ALTER TABLE trimmed._typed_entry DROP fee CASCADE, DROP id CASCADE, ALTER at TYPE real')
  expect(await mirrors.once('trimmed')).toMatchObject({ status: 0 })
  expect(postgres.query('TABLE trimmed.entry')).toBe(`1|${OLD.at}`)
})

test('a migration stops at an archived key outside its prefix, and reports an archive that has begun meanwhile', async () => {
  const { db, mirrors } = site
  const admin = administer(mirrors.addresses)
  const migration = (name: string, id: number) =>
    `module ${name}; export program upgrade(name: string, old: any) { put key(old, ${id}) {at: now()}; }`
  await deployFields('child', '')
  await db.run('put "parent/1" "child"; put key("child", 1) {at: now()};')
  await mirrors.once('child', ...RULE)
  await expect(admin.migrate('parent/', migration('changing', 1))).rejects.toThrow('the archive of child.entry')
  expect(await admin.migrate('parent/', migration('adding', 2))).toMatchObject({ keys: 1 })
  const progress = await db.get('archive-progress/child/entry')
  await db.delete('archive-progress/child/entry')
  const begin = `module racing; export program upgrade(name: string, old: any) {
    put "archive-progress/child/entry" ${JSON.stringify(progress)}; }`
  await expect(admin.migrate('child/', begin)).rejects.toMatchObject({
    message: expect.stringContaining('the archive of child.entry'),
    partial: { changed: 2 },
  })
})

test('a migration that would miss archived records changes nothing until the user accepts that', async () => {
  const { db, mirrors } = site
  const admin = administer(mirrors.addresses)
  const migration = (name: string) =>
    `module ${name}; export program upgrade(name: string, old: any) { put name merge(old, {fee: old.fee * 100}); }`
  await deployFields('scaled', 'fee: int')
  await db.put(key('scaled', 1), { ...OLD, fee: 1 })
  await admin.migrate('scaled/', migration('earlier'))
  await mirrors.once('scaled', ...RULE)
  await db.put(key('scaled', 2), { ...OLD, fee: 2 })
  for (const prefix of ['scal', 'scaled/', key('scaled', 2)])
    await expect(admin.migrate(prefix, migration('later'))).rejects.toThrow('the archive of scaled.entry')
  expect(await db.get(key('scaled', 2))).toMatchObject({ fee: 2 })
  expect(await admin.migrate('scaled/', migration('earlier'))).toMatchObject({ wasFinished: true })
  expect(await admin.migrate('scaled2/', migration('unrelated'))).toMatchObject({ keys: 0 })
  const path = join(mirrors.directory, 'later.decree')
  writeFileSync(path, migration('later'))
  const command = [process.execPath, CLIENT, '--server-ip', mirrors.addresses.join(), 'migrate', 'scaled/', path]
  expect(await runCommand([...command, '--yes'])).toMatchObject(failure('--allow-partial'))
  expect(await runCommand([...command, '--allow-partial'])).toMatchObject({ status: 0 })
  expect(await db.get(key('scaled', 2))).toMatchObject({ fee: 200 })
  await site.deploy('scaled', 'key entry("rescaled", id: int): {at: int, fee: int};')
  await expect(admin.migrate('rescaled/', migration('next'))).rejects.toThrow('the archive of scaled.entry')
})

test.each([
  ['a prefix', 'for k, v in scan "sought/" { put k v; }', {}],
  ['a deletion', 'delete key("sought", old); delete name;', {}],
  ['a computed key', 'put name get key("sought", 1);', {}],
  ['an interpolated key', 'put name get $"sought/{old}";', {}],
  ['a borrowed declaration', 'put name get entry2(1);', { module: 'module m; key entry2("sought", id: int): any;' }],
])('a migration of another prefix is rejected if it looks for archived records by %s', async (_, body, options) => {
  const { db, mirrors } = site
  const admin = administer(mirrors.addresses)
  await site.deploy('sought', 'key entry("sought", account: int, "line", id: int): {at: int};')
  await db.put(key('sought', 1, 'line', 1), OLD)
  await db.put('seeker/1', 1)
  await mirrors.once('sought', ...RULE)
  const source = `module seek; export program upgrade(name: string, old: any) { ${body} }`
  for (const dryRun of [true, false])
    await expect(admin.migrate('seeker/', source, { ...options, dryRun })).rejects.toThrow(
      'the archive of sought.entry',
    )
  expect(await db.get('seeker/1')).toBe(1)
})

test("an accepted loss saves the view's values, even if the key's value was once not a record", async () => {
  const { postgres, db, mirrors, deploy } = site
  await deploy('shaped', 'key entry("shaped", id: int): any;')
  await mirrors.once('shaped')
  await deployFields('shaped', '')
  await db.put(key('shaped', 1), OLD)
  await mirrors.once('shaped', ...RULE, '--accept-changes')
  postgres.query('DELETE FROM shaped._archive_entry')
  await mirrors.once('shaped', '--accept-loss')
  expect(JSON.parse(postgres.query('SELECT value FROM shaped._set_aside'))).toEqual(OLD)
})

test('removing a module does not let its next version drop an archived layout', async () => {
  const { db, mirrors } = site
  const { modules } = administer(mirrors.addresses)
  const deployKey = (declaration: string, allowLayoutChange = false) =>
    modules.deploy(`module removed; key ${declaration}: {at: int}; export program nothing() {}`, { allowLayoutChange })
  await deployKey('entry("removed", id: int)')
  await db.put(key('removed', 1), OLD)
  await mirrors.once('removed', ...RULE)
  await mirrors.once('removed', '--schema', 'removed_first')
  await modules.remove('removed')
  await deployKey('entry("removed", id: int)')
  await modules.remove('removed')
  await expect(deployKey('transfer("removed2", id: int)')).rejects.toThrow('no key has the layout')
  await deployKey('transfer("removed2", id: int)', true)
  for (const schema of ['removed_first', 'removed_second'])
    expect(await mirrors.once('removed', '--schema', schema), schema).toMatchObject({ status: 5 })
})

test('a record is reported if SQL has given an archived row the same parts', async () => {
  const { postgres, db, mirrors } = site
  await deployFields('rekeyed', 'cents: int?')
  await db.put(key('rekeyed', 1), OLD)
  await mirrors.once('rekeyed', ...RULE)
  postgres.query(`UPDATE rekeyed._archive_entry SET parts = '{"id": 2}'`)
  // The new column is added in a later transaction, which must not undo the acceptance.
  await deployFields('rekeyed', 'cents: int?, memo: string?')
  expect(await mirrors.once('rekeyed', '--accept-changes')).toMatchObject({ status: 0 })
  await db.put(key('rekeyed', 2), OLD)
  expect(await mirrors.once('rekeyed', ...RULE)).toMatchObject({ status: 5 })
  expect(await db.count('rekeyed/')).toBe(1)
})

test("a module's file cannot omit a field in only some variants", async () => {
  const { mirrors, deploy } = site
  const payWith = (field: string) => `key pay("pay", id: int): {kind: "card", fee: int} | {kind: "wire"${field}};`
  const path = join(mirrors.directory, 'variants.decree')
  writeFileSync(path, `module variants; ${payWith('')}`)
  await deploy('variants', payWith(', iban: string?'))
  expect(await mirrors.once(path)).toMatchObject({ status: 0 })
  await deploy('variants', payWith(', fee: int?'))
  expect(await mirrors.once(path)).toMatchObject(failure("deploy or update the module's file"))
})

test('the condition of an erasure can test undeclared fields and defaults together', async () => {
  const { postgres, db, mirrors } = site
  await deployFields('unlisted', 'payer: {cards: [{country: string = "DE"}?]}')
  const payer = { email: 'ann@example.com', cards: [null, { bank: 'x' }] }
  await db.put(key('unlisted', 1), { ...OLD, payer })
  await db.put(key('unlisted', 2), { at: Date.now(), payer })
  await mirrors.once('unlisted', ...RULE)
  postgres.query(
    `INSERT INTO unlisted._set_aside SELECT 'entry', 'unlisted/3', parts, value, 0 FROM unlisted._archive_entry`,
  )
  const expected = JSON.stringify({ ...payer, cards: [null, { bank: 'x', country: 'DE' }] })
  expect(
    await mirrors.once('unlisted', '--erase', 'entry', '--where', `value -> 'payer' = '${expected}'`, '--yes'),
  ).toMatchObject({ status: 5, stdout: expect.stringMatching(/^2 archived records.*\nDecree still has 1 matching/) })
})
