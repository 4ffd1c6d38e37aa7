import { beforeEach, describe, expect, it } from 'vitest'
import { compileModule, limits, type Value } from '../../../lang/index.ts'
import { CATALOG_KEY, Catalog } from '../../../lang/indexes/catalog.ts'
import { definitionOf } from '../../../lang/indexes/definition.ts'
import { Rows } from '../../../proto/gen/decree/v1/store.ts'
import { encodedBy } from '../../../proto/wire/encode.ts'
import { MODULE_MARKER } from '../../../proto/wire/features.ts'
import type { Token } from '../../access/index.ts'
import { encodePatch } from '../../store/index.ts'
import type { Response } from '../requests.ts'
import {
  ADMIN,
  addTokens,
  administer,
  audit,
  COMMITTED,
  finish,
  indexRequest,
  keysUnder,
  leader,
  lose,
  manage,
  run,
  SERVICE,
  step,
  useDeclarations,
} from '../testing/indexed-leader.ts'
import { deploymentOf, storedModule } from '../testing/stored-module.ts'

const DECLARATIONS = `module app;
type User = {mail: string?, tags: [string]?};
key user("user", org: string, id: string): User;
index byTag of user(org, tags);
unique index byMail of user(mail);`
const [BY_TAG = '', BY_MAIL = ''] = compileModule(DECLARATIONS).indexes.map(definitionOf)

useDeclarations(DECLARATIONS)

async function build(definitions = [BY_TAG, BY_MAIL]): Promise<void> {
  for (const definition of definitions) {
    await step('add', definition)
    await finish('build', definition)
  }
}

const deployment = () => deploymentOf(storedModule(DECLARATIONS), [BY_TAG, BY_MAIL])
const deploy = () => manage({ type: 'deploy', ...deployment() })

const ANN = 'put user("a", "ann") {mail: "m", tags: ["x"]};'
const TAGGED = 'return [k for k, _ in scan byTag("a", "x")];'
const tags = (count: number) => `[str(i) for i in range(0, ${count})]`

describe('deployment', () => {
  it('is rejected if an index is incomplete or has been removed, and otherwise protects its indexes', async () => {
    const notReady = { code: 'invalid_argument', message: expect.stringContaining('not ready') }
    await build()
    await finish('remove', BY_MAIL)
    expect(await deploy()).toMatchObject(notReady)
    await step('add', BY_MAIL)
    expect(await deploy()).toMatchObject(notReady)
    await finish('build', BY_MAIL)
    expect(await deploy()).toMatchObject(COMMITTED)
    expect(await manage(indexRequest('remove', BY_MAIL))).toMatchObject({
      message: expect.stringContaining('module app declares'),
    })
  })

  it('is rejected if its level is unknown', async () => {
    const leveledModule = { module: storedModule(DECLARATIONS), level: 1_000, indexes: [] }
    expect(await manage({ type: 'deploy', module: undefined, leveledModule })).toMatchObject({
      code: 'invalid_argument',
    })
    expect(keysUnder('\0')).toEqual([])
  })

  it.each([
    ['add', '{}', {}, 'definition'],
    ['add', BY_TAG, { name: 'byTag' }, 'name'],
    ['drop', BY_TAG, {}, 'action'],
    ['compareEntries', BY_TAG, { after: 'x'.repeat(2_000) }, 'position'],
  ])('rejects an invalid request (%#): %s', async (action, definition, more, word) => {
    await build()
    expect(await manage(indexRequest(action, definition, more))).toMatchObject({
      code: 'invalid_argument',
      message: expect.stringContaining(word),
    })
  })

  it('can only remove indexes while storage is full', async () => {
    await run(ANN)
    await build([BY_TAG])
    await step('add', BY_MAIL)
    leader.executor.shortage = 'the disk is full'
    expect(await manage(indexRequest('build', BY_MAIL))).toMatchObject({ code: 'overloaded' })
    for (const definition of [BY_TAG, BY_MAIL]) await finish('remove', definition)
    expect(await manage(indexRequest('add', BY_TAG))).toMatchObject({ code: 'overloaded' })
    expect(keysUnder(CATALOG_KEY)).toEqual([])
  })
})

describe('a restore', () => {
  const record = (mail: string) => new Map([['mail', mail]])
  const catalog = JSON.stringify([{ id: 1, name: 'app.byMail', state: 'ready', text: BY_MAIL }])
  /** The entry of `n` is missing, that of `old` is outdated, and `m` occurs twice. */
  const FAULTY: readonly (readonly [string, Value])[] = [
    [MODULE_MARKER, true],
    [CATALOG_KEY, catalog],
    [`${CATALOG_KEY}/1/sm\0`, 'user/a/ann'],
    [`${CATALOG_KEY}/1/sold\0`, 'user/a/bob'],
    ['user/a/ann', record('m')],
    ['user/a/bob', record('n')],
    ['user/a/cy', record('m')],
  ]

  function restore(rows = FAULTY): Promise<Response> {
    const entries = new Map(rows.map(([key, value]) => [key, { revision: 1, version: 0, value }]))
    const patch = encodePatch({ revision: 1, timeMs: 1, entries, sessions: new Map() })
    return administer({ type: 'restore', chunk: { backup: 'one', entries: FAULTY.length, from: 0, patch } })
  }

  it('can bring faults, which a comparison finds and a repair removes, except for a duplicate', async () => {
    expect(await restore()).toMatchObject(COMMITTED)
    expect(await run('return [exists byMail("old"), exists byMail("n")];')).toMatchObject({ value: [false, false] })
    expect(await step('compareRecords', BY_MAIL)).toMatchObject({
      count: 3,
      faults: 2,
      repaired: 0,
      examples: [{ key: 'user/a/bob' }, { problem: '"user/a/ann" and "user/a/cy" have the same value' }],
    })
    expect(await step('compareEntries', BY_MAIL)).toMatchObject({ faults: 1, examples: [{ key: 'user/a/bob' }] })
    expect(await step('compareRecords', BY_MAIL, { repairs: true })).toMatchObject({ faults: 1, repaired: 1 })
    expect(await step('compareEntries', BY_MAIL, { repairs: true })).toMatchObject({ faults: 0, repaired: 1 })
    expect(keysUnder(`${CATALOG_KEY}/`)).toEqual([`${CATALOG_KEY}/1/sm\0`, `${CATALOG_KEY}/1/sn\0`])
  })

  it('is rejected by a store with indexes', async () => {
    await build([BY_TAG])
    expect(await restore()).toMatchObject({ message: expect.stringContaining('has indexes') })
    await finish('remove', BY_TAG)
    expect(await restore()).toMatchObject(COMMITTED)
  })

  it('is rejected with an invalid catalog', async () => {
    expect(await restore([[CATALOG_KEY, '[{}]']])).toMatchObject({ code: 'invalid_argument' })
  })

  it('excludes changes to indexes, and leaves no index when it is undone', async () => {
    expect(await restore(FAULTY.slice(0, 5))).toMatchObject(COMMITTED)
    expect(await manage(indexRequest('add', BY_TAG))).toMatchObject({ message: expect.stringContaining('restore') })
    expect(await administer({ type: 'undoRestore' })).toMatchObject(COMMITTED)
    expect(await run(ANN)).toMatchObject(COMMITTED)
    expect(keysUnder(CATALOG_KEY)).toEqual([])
  })
})

describe('a lost row', () => {
  const ENTRY = `${CATALOG_KEY}/1/sa\0sx\0user/a/ann`

  beforeEach(async () => {
    await build()
    await run(ANN)
  })

  it('that is an entry fails reads until the index is repaired', async () => {
    lose(ENTRY)
    expect(await run(TAGGED)).toMatchObject({ message: expect.stringContaining('damaged') })
    expect(await step('compareRecords', BY_TAG, { repairs: true })).toMatchObject({ repaired: 1 })
    expect(await run(TAGGED)).toMatchObject({ value: ['user/a/ann'] })
  })

  /** The leader caches the catalog until it changes, so this renames an index first. */
  async function loseCatalog(): Promise<void> {
    await step('add', BY_TAG, { name: 'app.renamed' })
    lose(CATALOG_KEY)
  }

  it('that is the catalog fails all writes except deletions, until the indexes are deployed again', async () => {
    await run('put "other" 1;')
    await deploy()
    await loseCatalog()
    const twin = 'put user("a", "bob") {mail: "m"};'
    expect(await run(twin)).toMatchObject({ code: 'internal', message: expect.stringContaining('deploy all modules') })
    expect(await run('delete "other"; return exists user("a", "bob");')).toMatchObject({ value: false })
    await build()
    expect(await run(twin)).toMatchObject({ code: 'duplicate' })
  })

  it('that is the catalog does not fail writes if no deployment could replace it', async () => {
    await loseCatalog()
    expect(await run('put "other" 1;')).toMatchObject(COMMITTED)
  })

  it('that is an entry does not prevent the removal of its index', async () => {
    lose(ENTRY)
    await finish('remove', BY_TAG)
    expect(keysUnder(`${CATALOG_KEY}/1`)).toEqual([])
  })

  it('that is a record can be overwritten, and its outdated entries have no effect', async () => {
    lose('user/a/ann')
    expect(await run('put user("a", "ann") {mail: "n"};')).toMatchObject(COMMITTED)
    expect(await run(TAGGED)).toMatchObject({ value: [] })
    expect(await run('put user("a", "bob") {mail: "m"};')).toMatchObject(COMMITTED)
    expect(await step('compareEntries', BY_TAG, { repairs: true })).toMatchObject({ repaired: 1 })
  })

  it('that is the catalog leaves the records writable, and the indexes can be built again', async () => {
    lose(CATALOG_KEY)
    leader.reelect()
    expect(await run(TAGGED)).toMatchObject({ code: 'unknown_index' })
    expect(await run('delete user("a", "ann"); put user("a", "bob") {mail: "m", tags: ["x"]};')).toMatchObject(
      COMMITTED,
    )
    // In this order, each index finds the other's entries under its id.
    await build([BY_MAIL, BY_TAG])
    expect(await run(TAGGED)).toMatchObject({ value: ['user/a/bob'] })
    expect(await run('put user("a", "cy") {mail: "m"};')).toMatchObject({ code: 'duplicate' })
    for (const definition of [BY_TAG, BY_MAIL]) await step('compareEntries', definition, { repairs: true })
    expect(keysUnder(`${CATALOG_KEY}/`)).toHaveLength(2)
  })
})

describe('limits', () => {
  const exceeded = (subject: string) => ({ code: 'limit_exceeded', subject })

  /** Adding so many indexes one by one would take seconds. */
  async function restoreIndexes(length: number): Promise<void> {
    const textOf = (n: number) => JSON.stringify({ layout: [[`k${n}`], 'string'], columns: [1], isUnique: false })
    const value = Catalog.encode(
      Array.from({ length }, (_, n) => ({ id: n + 1, name: 'm.i', state: 'ready', text: textOf(n) })),
    )
    const entries = new Map([[CATALOG_KEY, { revision: 1, version: 0, value }]])
    const patch = encodePatch({ revision: 1, timeMs: 1, entries, sessions: new Map() })
    expect(await administer({ type: 'restore', chunk: { backup: 'one', entries: 1, from: 0, patch } })).toMatchObject(
      COMMITTED,
    )
  }

  it('bound the number of indexes', async () => {
    await restoreIndexes(limits.indexesMax - 1)
    await step('add', BY_MAIL)
    expect(await manage(indexRequest('add', BY_TAG))).toMatchObject({ code: 'limit_exceeded' })
  })

  it("bound a record's entries in all indexes together, and the size of its values", async () => {
    await build()
    const most = tags(limits.indexEntriesMax)
    expect(await run(`put user("a", "ann") {tags: ${most}};`)).toMatchObject(COMMITTED)
    expect(await run(`put user("a", "ann") {mail: "m", tags: ${most}};`)).toMatchObject(exceeded('indexEntriesMax'))
    const withMail = (bytes: number) => run(`put user("a", "ann") {mail: "${'m'.repeat(bytes)}"};`)
    expect(await withMail(limits.indexedBytesMax - 2)).toMatchObject(COMMITTED)
    expect(await withMail(limits.indexedBytesMax - 1)).toMatchObject(exceeded('indexedBytesMax'))
  })

  it('stop a build at a record that exceeds them, until it is deleted', async () => {
    await run(`put user("a", "ann") {tags: ${tags(limits.indexEntriesMax + 1)}};`)
    await step('add', BY_TAG)
    expect(await step('build', BY_TAG)).toMatchObject({ faults: 1, examples: [{ key: 'user/a/ann' }] })
    expect(await run(TAGGED)).toMatchObject({ code: 'unknown_index' })
    await run('delete user("a", "ann");')
    await finish('build', BY_TAG)
    expect(await run(TAGGED)).toMatchObject({ value: [] })
  })

  it.each(['expires', 'is deleted'])('hold for the largest records when their owner %s', async (how) => {
    // The long names make the entries larger than one decree.
    const records = 8
    const name = 'n'.repeat(600)
    await build([BY_TAG])
    await run('put "lease" 1 ttl 1000;')
    for (let n = 0; n < records; n += 1)
      await run(`put user("a", "${name}${n}") {tags: ${tags(limits.indexEntriesMax)}} ttl "lease";`)
    expect(keysUnder(`${CATALOG_KEY}/`)).toHaveLength(records * limits.indexEntriesMax)
    if (how === 'expires') leader.wallClockMs += 1_000
    else expect(await run('delete "lease";')).toMatchObject(COMMITTED)
    let decrees = 0
    for (; leader.view.get('lease') !== undefined && decrees <= records; decrees += 1) {
      leader.executor.expire(0)
      await leader.decree()
      expect(keysUnder(`${CATALOG_KEY}/`)).toHaveLength(keysUnder('user/').length * limits.indexEntriesMax)
    }
    expect(decrees).toBeGreaterThan(1)
    expect(keysUnder('')).toEqual([MODULE_MARKER, CATALOG_KEY])
  })
})

it('a unique value stays with its new record when the deletion of its former one finishes later', async () => {
  await build()
  await run(ANN)
  for (const group of [1, 2, 3, 4, 5])
    await run(`for n in range(0, 1000) { put key("of", ${group}, n) 1 ttl user("a", "ann"); }`)
  expect(await run('delete user("a", "ann"); put user("a", "bob") {mail: "m"};')).toMatchObject(COMMITTED)
  expect(leader.view.get('user/a/ann')).toBeDefined()
  expect(await step('compareRecords', BY_MAIL)).toMatchObject({ count: 2, faults: 0 })
  for (let decrees = 0; decrees < 5; decrees += 1) {
    leader.executor.expire(0)
    await leader.decree()
  }
  expect(keysUnder('user/')).toEqual(['user/a/bob'])
  expect(await run('put user("a", "eve") {mail: "m"};')).toMatchObject({ code: 'duplicate' })
})

it('the repeated elements of a list count toward the cost', async () => {
  await build()
  const writes = (count: number) =>
    `t = ["x" for _ in range(0, 1000)]; for _ in range(0, ${count}) { put user("a", "ann") {tags: t}; }`
  expect(await run(writes(2))).toMatchObject(COMMITTED)
  expect(await run(writes(6))).toMatchObject({ code: 'limit_exceeded', subject: 'costMax' })
})

it('dry runs and the audit log show no entries', async () => {
  await build()
  const dryRun = await run(ANN, ADMIN, true)
  const rows = dryRun.type === 'committed' ? dryRun.rows : undefined
  expect(Rows.decode(encodedBy((writer) => rows?.write(writer, 0))).entries).toMatchObject([{ key: 'user/a/ann' }])
  expect(keysUnder(`${CATALOG_KEY}/`)).toEqual([])
  await run(ANN)
  await run('delete user("a", "ann");')
  expect(audit.mock.calls).toMatchObject([
    [{ keys: ['user/a/ann'], deleted: [] }],
    [{ keys: ['user/a/ann'], deleted: ['user/a/ann'] }],
  ])
})

describe('a token', () => {
  async function grant(rights: Partial<Token>): Promise<void> {
    await build()
    await run(`${ANN} put user("b", "bob") {mail: "n", tags: ["x"]};`)
    await addTokens(rights)
  }

  it('reads an index only if the leading values fix a prefix that it may read', async () => {
    await grant({ read: ['user/a/'] })
    expect(await run(TAGGED, SERVICE)).toMatchObject({ value: ['user/a/ann'] })
    for (const read of ['scan byTag("b")', 'page byTag() limit 1', 'get byMail("m")', 'exists byMail("none")'])
      expect(await run(`return ${read};`, SERVICE), read).toMatchObject({ code: 'not_allowed' })
  })

  it('learns the holder of a unique value only if it may read that key', async () => {
    await grant({ read: ['user/a/'], write: ['user/a/'] })
    const claim = (mail: string) => run(`put user("a", "cy") {mail: "${mail}"};`, SERVICE)
    const duplicate = { code: 'duplicate', subject: 'app.byMail' }
    expect(await claim('m')).toMatchObject({ ...duplicate, message: expect.stringContaining('user/a/ann') })
    expect(await claim('n')).toMatchObject({ ...duplicate, message: expect.not.stringContaining('bob') })
  })

  it('keeps the indexes up to date without read access', async () => {
    await grant({ write: ['user/'] })
    expect(await run('put user("a", "ann") {mail: "m"}; delete user("b", "bob");', SERVICE)).toMatchObject(COMMITTED)
    expect(keysUnder(`${CATALOG_KEY}/`)).toEqual([`${CATALOG_KEY}/2/sm\0`])
  })

  it('cannot manage indexes unless it is an admin token', async () => {
    await grant({ read: [''], write: [''] })
    for (const action of ['list', 'remove'])
      expect(
        await administer({ type: 'modules', request: indexRequest(action, BY_TAG), caller: SERVICE }),
      ).toMatchObject({ code: 'not_allowed' })
  })
})
