import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { runInNewContext } from 'node:vm'
import { expect, it } from 'vitest'
import { MUTANTS as LIFE_MUTANTS } from '../life/mutants.ts'
import { MUTANTS as STORAGE_MUTANTS } from '../storage/mutants.ts'
import { MUTANTS } from './mutants.ts'
import { withMutants } from './mutate.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))

it.each([...MUTANTS, ...LIFE_MUTANTS, ...STORAGE_MUTANTS])(
  'each edit of the mutant "$name" matches exactly once, inside a function',
  (mutant) => {
    for (const { file } of mutant.changes) {
      const source = readFileSync(join(ROOT, file), 'utf8')
      expect(withMutants(file, source, [mutant])).not.toBe(source)
    }
  },
)

it('only the active mutant changes the behaviour of the code', () => {
  const source = 'const seen = []; function f() { seen.push(1); seen.push((() => 2)()) } f(); seen.join()'
  const edits = [
    { file: 'f.ts', from: 'seen.push(1);', to: '' },
    { file: 'f.ts', from: '() => 2', to: '() => 3' },
  ]
  const code = withMutants(
    'f.ts',
    source,
    edits.map((edit) => ({ name: edit.from, changes: [edit] })),
  )
  expect([null, 0, 1].map((activeMutant) => runInNewContext(code, { activeMutant }))).toEqual(['1,2', '2', '1,3'])
})
