import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { TrialBuild } from '../../client/admin/modules/trial-build.ts'
import { key, type Value } from '../../client/index.ts'
import { openLocal } from '../../client/local.ts'
import { compileModule, limits } from '../../lang/index.ts'
import { interruptDeployment } from './suite.ts'

const KEYS = `key user("user", id: int): {email: string?, aliases: [string?]?};
key member("member", name: string): {email: string};
key card("member", name: string, "card"): {email: string};
export program save(id: int, email: string) { put user(id) {email: email}; }
export program saveCard() { put card("ann") {email: "a"}; }
export program drop(id: int) { put "seen" exists user(id); delete user(id); }`
const INDEXES = `unique index byEmail of user(email);
unique index byAlias of user(aliases);
unique index byMember of member(email);`

let db: Awaited<ReturnType<typeof openLocal>>
let modules = 0
let name = ''
let plain = ''
let indexed = ''
let warnings: string[]

beforeEach(async () => {
  // A process emits each warning once, so each test needs its own names.
  name = `gaps${'x'.repeat(modules++)}`
  plain = `module ${name}; ${KEYS}`
  indexed = `${plain} ${INDEXES}`
  warnings = []
  vi.spyOn(process, 'emitWarning').mockImplementation((message) => void warnings.push(String(message)))
  db = await openLocal()
})
afterEach(async () => {
  vi.restoreAllMocks()
  await db.close()
})

describe('a record that does not fit', () => {
  it.each<[string, Value, string | null]>([
    ['user/7', { email: 'a' }, 'byEmail omits a written record, whose key'],
    ['member/ann%20lee', { email: 'a' }, 'byMember omits a written record, whose key'],
    ['member/ann/lee', { email: 'a' }, 'byMember omits a written record, whose key'],
    ['member/ann', '{"email": "a"}', 'byMember omits a written record, whose value'],
    [key('user', 7), { email: ['a'] }, 'byEmail omits a written record, whose value'],
    [key('user', 7), { aliases: 'a' }, 'byAlias omits a written record, whose value'],
    [key('user', 7), { aliases: [['a']] }, 'byAlias omits a written record, whose value'],
    [key('user', 7), { aliases: [null] }, null],
    [key('user', 7, 'profile'), { email: 'a' }, null],
    ['user/count', 1, null],
    ['users/7', { email: 'a' }, null],
  ])('%s = %j is written, with the warning: %s', async (written, value, warning) => {
    await db.modules.deploy(indexed)
    await db.put(written, value)
    await db.load([[written, value]])
    expect(await db.get(written)).toEqual(value)
    expect(warnings).toEqual(warning === null ? [] : [expect.stringContaining(warning)])
  })

  it.each<[Value, boolean]>([
    [{ cents: 12.5 }, true],
    [{ cents: '12' }, true],
    [12, true],
    [{ cents: 12 }, false],
    [{}, false],
  ])('%j is counted, with a warning about the sum: %s', async (value, isReported) => {
    await db.modules.deploy(`module ${name}; key bill("bill", id: string): {cents: int?};
      index all of bill(id) count() sum(cents); export program size() { return all().count; }`)
    await db.put('bill/a', value)
    expect((await db.call(`${name}.size`)).value).toBe(1)
    expect(warnings).toEqual(isReported ? [expect.stringContaining('whose summed field is not an int')] : [])
  })

  it('causes no warning if its longer key is declared, the program aborts, or warnings are off', async () => {
    await db.modules.deploy(indexed)
    await db.call(`${name}.saveCard`, {})
    await db.run('put "user/7" {email: "a"}; abort 0;')
    await using quiet = await openLocal({ noteWarnings: false })
    await quiet.modules.deploy(indexed)
    await quiet.put('user/7', { email: 'a' })
    await quiet.transact((tx) => tx.put('user/7', { email: 'a' }))
    expect(warnings).toEqual([])
  })
})

it('a sent program warns when it writes, until the unique indexes of its keys are deployed', async () => {
  const [save, , drop] = compileModule(indexed).programs
  const notesOfSave = async () => (await db.run(save!.text, { id: 1, email: 'a' })).notes?.map(({ message }) => message)
  expect(await notesOfSave()).toEqual(
    ['byEmail', 'byAlias'].map((index) => expect.stringContaining(`${index} is not deployed`)),
  )
  expect(await db.run(drop!.text, { id: 1 })).not.toHaveProperty('notes')
  await db.modules.deploy(indexed)
  expect(await notesOfSave()).toBeUndefined()
})

it('a program that fits the limits only without its unique indexes still compiles', () => {
  const moduleWith = (bytes: number, indexes = '') =>
    compileModule(`${plain} export program big() { put user(1) {email: "${'x'.repeat(bytes)}"}; } ${indexes}`)
  const spare = limits.programBytesMax - moduleWith(0).programs.at(-1)!.text.length
  expect([0, spare].map((bytes) => moduleWith(bytes, INDEXES).carriesUniqueIndexes)).toEqual([true, false])
})

it('a half-built index is reported to writers and by every deployment, until it is removed', async () => {
  await db.modules.deploy(plain)
  await db.load(Array.from({ length: 200 }, (_, id) => [key('user', id), { email: `e${id}` }]))
  await interruptDeployment(db.modules, indexed)
  await db.put(key('user', 500), { email: 'e199' })
  expect(warnings).toEqual([expect.stringContaining('not completely built')])
  for (const source of [plain, `${plain} // changed`])
    expect((await db.modules.deploy(source)).unusedIndexes).toMatchObject([
      { name: `${name}.byEmail`, state: 'building' },
    ])
  expect(warnings.at(-1)).toMatch(/byEmail \(user\/\*: email\), .* rejects some duplicates/)
  await db.modules.removeIndex('byEmail')
  expect(await db.modules.deploy(plain)).not.toHaveProperty('unusedIndexes')
})

it('verify lists every record that would prevent a build', async () => {
  await db.load(Array.from({ length: 40 }, (_, id) => [key('user', id), { email: `e${id % 25}` }]))
  await db.put(key('user', 40), { aliases: ['x'.repeat(1_000), 'twice', 'twice'] })
  const { indexes = [] } = await db.modules.verify(indexed)
  expect(indexes.map(({ state, faults }) => `${state} ${faults}`)).toEqual(['new 15', 'new 1', 'new 0'])
  expect(await db.modules.listIndexes()).toEqual([])
  for (const conflict of indexes.flatMap(({ examples }) => examples)) await db.delete(conflict.key)
  expect((await db.modules.deploy(indexed)).builtIndexes).toHaveLength(3)
})

it('the search for conflicts names the first record with each value', () => {
  const trial = new TrialBuild(compileModule(indexed).indexes)
  for (const [id, email] of [...'cbaca'].entries()) trial.add(key('user', id), () => new Map([['email', email]]))
  const conflict = (id: number, first: number) => ({
    key: key('user', id),
    problem: `it has the same value as "${key('user', first)}"`,
  })
  expect(trial.finish().get('byEmail')).toEqual({ faults: 2, examples: [conflict(3, 0), conflict(4, 2)] })
})

it.each([
  ['unique index i of user(email, id);', ['always-unique']],
  ['index i of user(email, id);', []],
  ['unique index i of user(email);', []],
  ['index i of user(id, email) count(id);', ['optional-column']],
  ['index i of user(email) count();', ['optional-column']],
  ['index i of user(email) count(); // decree-ignore(optional-column)', []],
  ['index i of user(email, id) count(email);', []],
  ['index i of member(email) count();', []],
])('check reports for "%s": %j', (index, rules) => {
  const { findings, errors } = compileModule(`${plain} ${index}`)
  expect([findings.map(({ rule }) => rule), errors.length]).toEqual([rules, 0])
})
