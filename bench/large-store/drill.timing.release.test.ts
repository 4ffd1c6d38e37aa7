import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { projectRoot, run } from '../../test/support/commands.ts'

const LIMIT_MS = 900_000

// With this many keys, a new node copies the data file instead of rows.
it('a small ledger is backed up, repaired and restored under load', { timeout: LIMIT_MS }, async () => {
  const place = mkdtempSync(join(tmpdir(), 'decree-drill-'))
  onTestFinished(() => rmSync(place, { recursive: true }))
  const options = '--keys 150000 --rate 200 --quiet-seconds 2 --absence-seconds 20 --client-mebibytes 320'.split(' ')
  const script = join(projectRoot(), 'dist/bench/large-store/run.js')
  const { status, stdout, stderr } = await run(script, ['drill', join(place, 'ledger'), ...options], {
    msMax: LIMIT_MS,
  })
  expect(status, stdout + stderr).toBe(0)
  expect(stdout).toMatch(/^\| `verify` \| [\d.]+ s \| \d+ \|$/m)
})
