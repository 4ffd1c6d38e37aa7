import { expect, test } from 'vitest'
import { type ArchiveRecord, findArchiveChanges, layoutOf } from './archives.ts'
import { deployedModel } from './compile.ts'

const keyOf = (name: string, parts: string) => `key ${name}(${parts}): {cents: int};`
const PARTS = '"pay", payer: string, payee: "a" | "b", id: int'
const PAYMENT = keyOf('payment', PARTS)
const modelOf = (declarations: string) => deployedModel(`module m; ${declarations}`)

/** Returns the numbers of changed layouts and of partial indexes. The module `ledger` has archived `payment`. */
async function findings(module: string, previous: string, next: string, hasParts = true) {
  const { parts } = (await modelOf(PAYMENT)).keys[0]!
  const archive = { module: 'ledger', name: 'payment', ...(hasParts && { parts }) } as ArchiveRecord
  const { layouts, indexes } = findArchiveChanges([archive], module, await modelOf(previous), await modelOf(next))
  return [layouts.length, indexes.length]
}

test.each([
  ['renames the key', keyOf('transfer', PARTS), 0, 0],
  ['reuses its name', keyOf('transfer', PARTS) + keyOf('payment', '"other"'), 0, 0],
  ['extends a union', keyOf('payment', PARTS.replace('"b"', '"b" | "c"')), 0, 0],
  ['adds a plain index', `${PAYMENT} index i of payment(cents);`, 0, 0],
  [
    'adds a unique index to another key',
    `${PAYMENT} ${keyOf('other', '"other", id: int')} unique index i of other(cents);`,
    0,
    0,
  ],
  ['reorders two parts', keyOf('payment', '"pay", payee: "a" | "b", payer: string, id: int'), 1, 0],
  ['renames a part', keyOf('payment', PARTS.replace('payer', 'source')), 1, 0],
  ['changes a string', keyOf('payment', PARTS.replace('pay"', 'paid"')), 1, 0],
  ['adds a part', keyOf('payment', `${PARTS}, line: int`), 1, 0],
  ['removes the key', '', 1, 0],
  ['adds a unique index', `${PAYMENT} unique index i of payment(cents);`, 0, 1],
  ['adds a count', `${PAYMENT} index i of payment(cents) count();`, 0, 1],
])('a version that %s has the right findings', async (_, next, layouts, indexes) => {
  expect(await findings('ledger', PAYMENT, next)).toEqual([layouts, indexes])
  expect(await findings('ledger', PAYMENT, next, false), 'for an archive of 0.9.0').toEqual([layouts, indexes])
})

test('each deployment records its layout, even if the mirror has not adopted the previous one', async () => {
  const moved = keyOf('payment', PARTS.replace('pay"', 'paid"'))
  const reordered = keyOf('payment', '"paid", payee: "a" | "b", payer: string, id: int')
  const layoutsOf = async (text: string) => (await modelOf(text)).keys.map(layoutOf)
  let archive = { module: 'ledger', name: 'payment', ...(await layoutsOf(PAYMENT))[0] } as ArchiveRecord
  let previous = PAYMENT
  for (const next of [moved, reordered, PAYMENT, '', PAYMENT]) {
    const { affected } = findArchiveChanges([archive], 'ledger', await modelOf(previous), await modelOf(next))
    expect(affected.map(({ newLayouts }) => newLayouts)).toEqual([await layoutsOf(next)])
    archive = affected[0]!
    previous = next
  }
})

test('another module may declare and drop the key, but not with other parts or a sum', async () => {
  const summed = `${PAYMENT} index i of payment(id) count() sum(cents);`
  expect(await findings('audit', '', PAYMENT)).toEqual([0, 0])
  expect(await findings('audit', PAYMENT, '')).toEqual([0, 0])
  expect(await findings('audit', '', keyOf('p', PARTS.replace('payer', 'source')))).toEqual([1, 0])
  expect(await findings('audit', '', summed)).toEqual([0, 1])
  expect(await findings('audit', summed, summed), 'once it is accepted').toEqual([0, 0])
})

test('only a new field of an archived key can get a default, because deploy cannot see the archived records', async () => {
  const version = (field: string) => modelOf(PAYMENT.replace('int}', `int${field}}`))
  const archive = { module: 'ledger', name: 'payment', records: 1 } as ArchiveRecord
  const changes = async (before: string, after: string) =>
    findArchiveChanges([archive], 'ledger', await version(before), await version(after)).defaults
  expect(await changes('', ', fee: int = 0')).toEqual([])
  expect(await changes(', fee: int?', ', fee: int = 0')).toEqual([
    'records in the archive of ledger.payment may lack the value.fee, and would get the default 0',
  ])
  expect(await changes(', fee: int = 0', ', fee: int')).toEqual([
    'records in the archive of ledger.payment may rely on the default 0 for the value.fee',
  ])
})
