import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { projectRoot } from '../support/commands.ts'

it('the manual says what each directory of test/ is for', () => {
  const page = readFileSync(join(projectRoot(), 'docs/internals/testing.md'), 'utf8')
  const [, section = ''] = /^## Where a test belongs$(.*?)^## /ms.exec(page) ?? []
  const table = section.split('\n').filter((line) => line.startsWith('|'))
  const named = table.flatMap((row) => [...row.matchAll(/`(\w+)`/g)].map(([, name]) => name))
  expect(named.sort()).toEqual(readdirSync(join(projectRoot(), 'test')).sort())
})
