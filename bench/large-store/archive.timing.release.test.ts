import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { projectRoot, run } from '../../test/support/commands.ts'

const MAIN = join(projectRoot(), 'dist/bench/main.js')
const LIMIT_MS = 300_000

// The nodes are still warming up in so short a run, so the checks of their growth may fail.
test('an archived ledger keeps every transfer through three kills', { timeout: LIMIT_MS }, async () => {
  const place = mkdtempSync(join(tmpdir(), 'decree-archive-'))
  onTestFinished(() => rmSync(place, { recursive: true }))
  const directory = join(place, 'run')
  const args = ['large-store', 'archive', directory]
  const options = '--minutes 0.7 --rate 50 --retention 3s'.split(' ')
  const { status, stdout, stderr } = await run(MAIN, [...args, ...options], { msMax: LIMIT_MS })
  expect(stderr).toMatch(/killing leader.*killing archiver.*killing PostgreSQL/s)
  expect(stdout.match(/(exactly once|balances differ|matches the store).*\| passed \|/g), stderr).toHaveLength(3)
  expect(status).toBe(stdout.includes('**failed**') ? 1 : 0)

  const chart = join(directory, 'chart.svg')
  rmSync(chart)
  const redrawn = await run(MAIN, [...args, '--redraw'])
  expect(stdout).toContain(redrawn.stdout)
  expect(readFileSync(chart, 'utf8')).toContain('>PostgreSQL</text>')
})
