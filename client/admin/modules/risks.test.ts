import { afterEach, beforeEach, expect, test } from 'vitest'
import { type EmbeddedDatabase, openLocal } from '../../local.ts'

const bills = (index: string, fields = '') =>
  `module bills; key bill("bill", id: string): {status: string, cents: int, due: int?${fields}};\n${index};`
const OLD = 'index total of bill(status) count(status) sum(cents)'
const BY_CURRENCY = bills('index total of bill(status, currency)', ', currency: string?')

let db: EmbeddedDatabase
const deploy = (source: string, options = {}) => db.modules.deploy(source, { noteWarnings: false, ...options })

beforeEach(async () => {
  db = await openLocal()
  await db.load(['a', 'b', 'c'].map((id) => [`bill/${id}`, { status: 'open', cents: 1, due: id === 'a' ? 1 : null }]))
})

afterEach(() => db.close())

test.each([
  ['a new column', OLD, BY_CURRENCY, 3, 'is new in this version'],
  ['a new summed field', OLD, bills(OLD.replace('cents', 'tax'), ', tax: int?'), 3, 'the sum of total'],
  ['a new index of a new field', OLD, bills('index other of bill(tax)', ', tax: int?'), 3, 'is new'],
  ['a column that was never migrated', OLD, bills('index total of bill(status, due)'), 2, 'deployed index includes'],
  ['a summed field that was never migrated', OLD, bills(OLD.replace('cents', 'due')), 2, 'deployed sum includes'],
  ['a renamed total', OLD, bills('index byDue of bill(due) count(due) sum(cents)'), 2, 'deployed index includes'],
  ['a sparse index of an old field', OLD, bills('index byDue of bill(due)'), 2, null],
  ['a sparse index that changes', 'index byDue of bill(due)', bills('index byDue of bill(due, cents)'), 2, null],
  ['a marked index', OLD, `${BY_CURRENCY} // decree-ignore(optional-column)`, 3, null],
])('deploy counts the records that %s leaves out', async (_, before, source, omitted, risk) => {
  await deploy(bills(before))
  const { omissions, risks } = await deploy(source, { onRisks() {} })
  expect(omissions).toMatchObject([{ omitted, records: 3, reason: 'absent' }])
  expect(risks).toEqual(risk === null ? undefined : [expect.stringContaining(risk)])
  expect(await deploy(`${source}\n`)).not.toHaveProperty('omissions')
})

test('a deployment with risks changes nothing, unless onRisks accepts them', async () => {
  const { hash } = await deploy(bills(OLD))
  await expect(deploy(BY_CURRENCY)).rejects.toThrow('leaves out 3 of 3 records, because currency')
  await expect(deploy(BY_CURRENCY, { allowDisagreement: true })).rejects.toThrow('leaves out')
  await expect(deploy(BY_CURRENCY, { strict: true, onRisks() {} })).rejects.toThrow('leaves out')
  await expect(deploy(BY_CURRENCY, { onRisks: () => Promise.reject(new Error('no')) })).rejects.toThrow(/^no$/)
  await expect(deploy(BY_CURRENCY, { strict: true, force: true })).rejects.toThrow('cannot be combined')
  expect(await db.modules.list()).toMatchObject([{ hash }])
  expect(await db.modules.listIndexes()).toHaveLength(1)
})

test('the return after a rollback is rejected again, although the index is still built', async () => {
  const accepting = { onRisks() {} }
  for (const source of [bills(OLD), BY_CURRENCY, bills(OLD)]) await deploy(source, accepting)
  await expect(deploy(BY_CURRENCY)).rejects.toThrow('leaves out 3')
  expect(await deploy(BY_CURRENCY, accepting)).not.toHaveProperty('builtIndexes')
})

test('verify explains each record that has no entry, before and after the build', async () => {
  const values = [[], [null], 'x', [{}], ['x', {}]].map((tags) => ({ tags, cents: 1.5 }))
  await db.load(values.map((value, n) => [`bill/x${n}`, value]))
  const source = bills('index byTag of bill(tags) count(tags) sum(cents)', ', tags: [string]?')
  const omissions = [
    { from: 'index', field: 'tags', reason: 'absent', omitted: 3, records: 8, example: 'bill/a' },
    { from: 'index', reason: 'empty', omitted: 2 },
    { from: 'index', reason: 'invalid', omitted: 2 },
    { from: 'sum', field: 'cents', reason: 'invalid', omitted: 1 },
  ]
  expect(await db.modules.verify(source)).toMatchObject({ omissions })
  await deploy(source, { allowUnreadable: true })
  expect(await db.modules.verify(source)).toMatchObject({ omissions, indexes: [{ entries: 1 }] })
})

test('a shared union can grow without allowDisagreement only if its reader is deployed first', async () => {
  const declaring = (name: string, more: string, body = '', options = {}) =>
    deploy(`module ${name}; key state("state"): "a" | "b"${more}; export program p() { ${body} }`, options)
  const writer = (more: string) => declaring('writer', more, 'put state() "a";')
  await writer('')
  await declaring('reader', '')
  await expect(writer('| "c"')).rejects.toThrow('writer and reader disagree')
  await declaring('reader', '| "c" | "d"')
  await writer('| "c"')
  await expect(declaring('reader', '')).rejects.toThrow('writer can write "c"')
  await declaring('reader', '', '', { allowDisagreement: true })
})
