import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { administer } from '../../client/admin.ts'
import { shareSite } from '../mirror/site.ts'
import { runCommand } from '../support/commands.ts'
import { PATIENT } from '../support/patience.ts'
import { SEED } from '../support/rounds.ts'
import { waitFor } from '../support/wait.ts'
import { exampleFile, ROOT } from './blocks.ts'

const site = shareSite()

it('the example ledger compiles with default settings and agrees with its model', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-ledger-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  cpSync(join(ROOT, 'docs/examples/ledger'), directory, { recursive: true })
  writeFileSync(join(directory, 'package.json'), '{"type": "module"}')
  const modules = join(directory, 'node_modules')
  mkdirSync(modules)
  symlinkSync(ROOT, join(modules, 'decree'))
  for (const name of ['@types', 'vitest']) symlinkSync(join(ROOT, 'node_modules', name), join(modules, name))
  const run = (script: string, ...args: string[]) =>
    runCommand(['env', `SEED=${SEED}`, process.execPath, join(ROOT, 'node_modules', script), ...args], {
      cwd: directory,
    })

  await run('typescript/bin/tsc', '--init')
  expect(await run('typescript/bin/tsc', '--noEmit')).toMatchObject({ status: 0, stdout: '' })
  expect(await run('vitest/vitest.mjs', 'run')).toMatchObject({
    status: 0,
    stdout: expect.stringContaining('2 passed'),
  })
}, 180_000)

it('the report includes archived postings, and an archived payment is not made again', async () => {
  const { db, mirrors, postgres, cluster } = site
  // A version that accepts old requests makes a payment of 91 days ago. Its postings are new, so we shorten the retention.
  const source = exampleFile('ledger/ledger.decree')
  const { modules } = administer(cluster.addresses)
  await modules.deploy(source.replace('REQUEST_AGE_MAX = 30d', 'REQUEST_AGE_MAX = 99d'), PATIENT)
  for (const id of ['bank', 'shop', 'fees:EUR'])
    await db.call('ledger.openAccount', { id, terms: { currency: 'EUR', overdraft: 10_000, feeRate: 9_000_000 } })
  const request = { id: 'a', at: Date.now() - 91 * 86_400_000, source: 'bank', target: 'shop', amount: 1_500 }
  expect(await db.call('ledger.transfer', { request })).toMatchObject({ value: { status: 'posted' } })
  await modules.deploy(source, PATIENT)
  const rule = /--archive .*/.exec(exampleFile('ledger/README.md'))![0].replace('90d', '1s').split(' ')
  await waitFor('the archive', async () => {
    expect(await mirrors.once('ledger', ...rule)).toMatchObject({ status: 0 })
    return (await db.count('payment/')) + (await db.count('posting/')) === 0
  })
  expect(await db.call('ledger.transfer', { request })).toMatchObject({ status: 'aborted', value: 'time_out_of_range' })
  expect(postgres.query(exampleFile('ledger/report.sql'))).toMatch(/^\d{4}-\d\d\|EUR\|14$/)
}, 120_000)
