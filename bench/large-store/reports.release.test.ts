import { join } from 'node:path'
import { expect, test } from 'vitest'
import { projectRoot, run } from '../../test/support/commands.ts'
import { REPORTS } from './report-data.ts'

const MAIN = join(projectRoot(), 'dist/bench/main.js')
const LIMIT_MS = 180_000

test('each report returns the same rows from ordinary tables and from an archive', { timeout: LIMIT_MS }, async () => {
  const args = 'large-store reports --transfers 2000 --accounts 200 --documents 10 --rounds 1 --archived'.split(' ')
  const { status, stdout, stderr } = await run(MAIN, args, { msMax: LIMIT_MS })
  expect(status, stderr).toBe(0)
  expect(stdout).toContain('| mirror | `_archive_transfer` |')
  expect(stdout.match(/^\| [^|]+( \| [\d.]+){3} \|$/gm)).toHaveLength(REPORTS.length)
})
