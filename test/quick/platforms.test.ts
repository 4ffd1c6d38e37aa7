import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { projectRoot } from '../support/commands.ts'

// A skipped test fails the run, and `npm test` must also pass on macOS. Declare a test for one platform inside an `if`.
it('no quick test is skipped on a condition', () => {
  const files = ['lang', 'node', 'client', 'proto', 'test/quick', 'test/conformance'].flatMap((directory) =>
    readdirSync(join(projectRoot(), directory), { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.test.ts'))
      .map((name) => join(directory, name)),
  )
  expect(files).toContain('node/server/log-output.test.ts')
  const hasCondition = (file: string) => /\.(runIf|skipIf)\(/.test(readFileSync(join(projectRoot(), file), 'utf8'))
  expect(files.filter(hasCondition)).toEqual([])
})
