import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { projectRoot } from '../support/commands.ts'

const { testFiles, tierOf } = await import(join(projectRoot(), 'scripts/checks/tiers.mjs'))

// A skipped test fails the run, and `npm test` must also pass on macOS. Declare a test for one platform inside an `if`.
it('no quick test is skipped on a condition', () => {
  const files: string[] = testFiles().filter(
    (file: string) => !/^(test|bench)\//.test(file) || tierOf(file) === 'quick',
  )
  expect(files).toContain('node/server/log-output.test.ts')
  const hasCondition = (file: string) => /\.(runIf|skipIf)\(/.test(readFileSync(join(projectRoot(), file), 'utf8'))
  expect(files.filter(hasCondition)).toEqual([])
})
