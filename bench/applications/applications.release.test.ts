import { join } from 'node:path'
import { expect, test } from 'vitest'
import { projectRoot, run } from '../../test/support/commands.ts'
import { checkConsistency, checkEqual } from './checks.ts'
import type { District } from './driver.ts'

test('the application benchmark gets the same results from Decree and PostgreSQL', { timeout: 120_000 }, async () => {
  const args =
    'applications --nodes 1 --items 100 --customers 10 --tickets 2000 --callers 4 --rounds 1 --warm-up 0 --seconds 0.1'
  const { status, stdout, stderr } = await run(join(projectRoot(), 'dist/bench/main.js'), args.split(' '), {
    msMax: 110_000,
  })
  expect(status, stderr).toBe(0)
  expect(stdout).toMatch(/^loading .*^tpcc .*^pg-functions .*^page .*^mixed .*write p50 ms.*the same results/ms)
  expect(stdout.match(/conditions 1 to 4 hold/g)).toHaveLength(2)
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
