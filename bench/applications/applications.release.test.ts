import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { Table } from '../../test/harness/page.ts'
import { projectRoot, run, runCommand } from '../../test/support/commands.ts'
import { checkConsistency, checkEqual, checkLedger } from './checks.ts'
import { ACCOUNTS, OPENING_BALANCE } from './data.ts'
import type { District, Ledger } from './driver.ts'

const MAIN = join(projectRoot(), 'dist/bench/main.js')
const SMALL =
  'applications --nodes 1 --items 100 --customers 10 --tickets 2000 --callers 4 --transfer-callers 4 --hot 0,100 --rounds 1 --warm-up 0 --seconds 0.1'
const PATIENT = { msMax: 170_000 }

test('the application benchmark gets the same results from Decree and PostgreSQL', { timeout: 180_000 }, async () => {
  const { status, stdout, stderr } = await run(MAIN, SMALL.split(' '), PATIENT)
  expect(status, stderr).toBe(0)
  expect(stdout).toMatch(/^transfer, 100% hot .*^decree-batches .*^pgbench .*^pg-batches .*^read /ms)
  expect(stdout).toMatch(/^loading .*^tpcc .*^pg-functions .*^page .*^mixed .*write p50 ms.*the same results/ms)
  expect(stdout.match(/conditions 1 to 4 hold/g)).toHaveLength(2)
  expect(stdout.match(/the balances add up/g)).toHaveLength(2)
})

test('the delay is rejected outside a new network namespace', async () => {
  const { status, stderr } = await runCommand([
    'unshare',
    '--net',
    'sh',
    '-c',
    'ip link set lo up && "$@"',
    'sh',
    process.execPath,
    MAIN,
    'applications',
    '--round-trip',
    '1',
  ])
  expect(status).toBe(1)
  expect(stderr).toContain('needs a new network namespace')
})

test('the delay applies to both databases', { timeout: 180_000 }, async () => {
  const args = `${SMALL} --phases read --round-trip 20`.split(' ')
  const { status, stdout, stderr } = await runCommand(
    ['unshare', '--net', process.execPath, MAIN, ...args, '--json'],
    PATIENT,
  )
  expect(status, stderr).toBe(0)
  const { heads, rows }: Table = JSON.parse(stdout).tables[1]
  expect(rows.map(([name]) => name)).toEqual(['decree', 'pg-statements'])
  for (const row of rows)
    for (const head of ['p50 ms', 'round trip ms']) expect(Number(row[heads.indexOf(head)])).toBeGreaterThanOrEqual(20)
})

test.each<[string, Partial<Ledger>]>([
  ['balances', { balances: 1 }],
  ['hot account', { paidToHot: 6 }],
  ['entries', { entries: 3 }],
])('an inconsistent ledger fails the check of %s', (message, change) => {
  const ledger = { balances: ACCOUNTS * OPENING_BALANCE, entries: 2, hotBalance: OPENING_BALANCE + 5, paidToHot: 5 }
  checkLedger(ledger, [{ transfers: 2 }])
  expect(() => checkLedger({ ...ledger, ...change }, [{ transfers: 2 }])).toThrow(message)
})

test.each<[string, Partial<District>]>([
  ['condition 1', { ytd: 1 }],
  ['condition 2', { nextOrder: 5 }],
  ['condition 3', { pending: [1, 3] }],
  ['condition 4', { storedLines: 19 }],
  ['orders', { nextOrder: 5, newestOrder: 4, pending: [] }],
  ['payments', { ytd: 1, warehouseYtd: 10 }],
])('an inconsistent database fails the check of %s', (message, change) => {
  const orders = { nextOrder: 4, newestOrder: 3, pending: [2, 3], listedLines: 20, storedLines: 20 }
  const districts = Array(10).fill({ w: 1, ytd: 3_000, warehouseYtd: 30_000, ...orders, ...change })
  expect(() => checkConsistency(districts, [], { warehouses: 1, customers: 3, items: 0, tickets: 0 })).toThrow(message)
})

test('results may differ only in timestamps and cursors', () => {
  const result = { id: 1, at: 1, next: 'a' }
  checkEqual([result, { id: 1, at: 2, next: 'b' }])
  for (const change of [{ id: 2 }, { next: null }])
    expect(() => checkEqual([result, { ...result, ...change }])).toThrow()
})
