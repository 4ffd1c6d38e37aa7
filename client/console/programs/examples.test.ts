import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { parametersIn } from '../../../lang/tools/parameters.ts'
import { openLocal } from '../../local.ts'
import { examplesIn } from './examples.ts'
import { runBody } from './parameters.ts'

const EXAMPLES = examplesIn(readFileSync(new URL('../../../docs/recipes.md', import.meta.url), 'utf8'))

test('parses a recipe into an example with its parameters', () => {
  expect(EXAMPLES[0]).toEqual({
    topic: 'Counter',
    name: 'increment',
    program: expect.stringMatching(/^module counters;\n\nkey counter.*\n\nexport program increment/),
    entered: { name: 'visits', by: '1' },
  })
})

test('every example supplies exactly its parameters, and commits without a deployment', async () => {
  expect(EXAMPLES).toHaveLength(14)
  await using db = await openLocal()
  for (const { name, program, entered } of EXAMPLES) {
    expect(Object.keys(entered)).toEqual(parametersIn(program))
    const { status } = await db.run(program, JSON.parse(runBody(program, entered)).parameters)
    expect([name, status]).toEqual([name, 'committed'])
  }
})
