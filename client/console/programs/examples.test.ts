import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { explain } from '../../../lang/tools/explain.ts'
import { examplesIn } from './examples.ts'

const EXAMPLES = examplesIn(readFileSync(new URL('../../../docs/recipes.md', import.meta.url), 'utf8'))

test('parses a recipe into an example with its parameters', () => {
  expect(EXAMPLES[0]).toEqual({
    topic: 'Counter',
    name: 'increment',
    program: 'put $key get $key + $by;\nreturn get $key;',
    entered: { key: 'visits', by: '1' },
  })
})

test('every example compiles, and supplies exactly the parameters that it uses', () => {
  expect(EXAMPLES.length).toBeGreaterThan(20)
  for (const { program, entered } of EXAMPLES) {
    const names = explain(program).parameters.map(({ name }) => name)
    expect(Object.keys(entered).sort()).toEqual(names.sort())
  }
})
