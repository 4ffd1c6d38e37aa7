import assert from 'node:assert/strict'
import { ACCOUNTS, OPENING_BALANCE, type Scale } from './data.ts'
import type { District, Ledger } from './driver.ts'

/** The numbers of orders and transfers, and the sum of the payments, that a database has acknowledged to one client. */
export interface Acknowledged {
  orders: number
  paid: number
  transfers: number
}

export function total<T>(items: readonly T[], numberOf: (item: T) => number): number {
  return items.reduce((sum, item) => sum + numberOf(item), 0)
}

function check(what: string, actual: number, expected: number): void {
  assert.equal(actual, expected, `${what}: found ${actual}, expected ${expected}`)
}

/** Throws unless no money was created or lost, and each acknowledged transfer has one entry. */
export function checkLedger(ledger: Ledger, acknowledged: readonly Pick<Acknowledged, 'transfers'>[]): void {
  check('balances', ledger.balances, ACCOUNTS * OPENING_BALANCE)
  check('hot account', ledger.hotBalance, OPENING_BALANCE + ledger.paidToHot)
  check(
    'entries',
    ledger.entries,
    total(acknowledged, ({ transfers }) => transfers),
  )
}

/** Throws unless TPC-C's conditions 1 to 4 hold, and exactly the acknowledged orders and payments are stored. */
export function checkConsistency(
  districts: readonly District[],
  acknowledged: readonly Acknowledged[],
  { warehouses, customers }: Scale,
): void {
  check('districts', districts.length, 10 * warehouses)
  for (const { w, warehouseYtd, nextOrder, newestOrder, pending, listedLines, storedLines } of districts) {
    const paid = total(districts, (each) => (each.w === w ? each.ytd : 0))
    check('condition 1', warehouseYtd, paid)
    check('condition 2', newestOrder, nextOrder - 1)
    check('condition 2', pending.at(-1) ?? newestOrder, newestOrder)
    check('condition 3', pending.length, nextOrder - (pending[0] ?? nextOrder))
    check('condition 4', storedLines, listedLines)
  }
  check(
    'orders',
    total(districts, ({ newestOrder }) => newestOrder - customers),
    total(acknowledged, ({ orders }) => orders),
  )
  check(
    'payments',
    total(districts, ({ ytd }) => ytd - 1000 * customers),
    total(acknowledged, ({ paid }) => paid),
  )
}

/** Throws unless the results of one transaction are equal, apart from the values of timestamps and cursors. */
export function checkEqual(results: readonly unknown[]): void {
  const mask = (name: string, part: unknown) => (name === 'at' || name === 'next' ? part !== null : part)
  const [first, ...others] = results.map((result): unknown => JSON.parse(JSON.stringify(result, mask)))
  for (const other of others) assert.deepEqual(other, first)
}
