import { readFileSync } from 'node:fs'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { typeScriptOf } from '../../client/cli/modules/typescript.ts'
import { openLocal } from '../../client/local.ts'
import { compileModule } from '../../lang/index.ts'
import { joinFiles } from '../../lang/module/files.ts'
import { excerptAt, offsetAt } from '../../lang/source.ts'
import { largeModule } from '../support/large-module.ts'

const read = (path: string) => readFileSync(new URL(path, import.meta.url), 'utf8')
const LEDGER = largeModule(1)
  .map(({ text }, at) => (at === 0 ? text : text.replace('module large;', '')))
  .join('')
const RUNS = { seed: 113, numRuns: 5 }

/** Deals the declarations to up to six files, in a random order. */
function splitsOf(source: string): fc.Arbitrary<string> {
  const [header = '', ...declarations] = source.split(/(?<=^(?![ /]).*[;}]\n)/m)
  const { length } = declarations
  const owners = fc.array(fc.noBias(fc.nat(5)), { minLength: length, maxLength: length })
  return fc.tuple(fc.shuffledSubarray(declarations, { minLength: length }), owners).map(([shuffled, files]) =>
    joinFiles(
      [...new Set(files)].map((file, index) => ({
        name: `part${file}.decree`,
        text:
          (index === 0 ? header : header.replace(/^\/\/.*\n/gm, '')) +
          shuffled.filter((_, at) => files[at] === file).join(''),
      })),
    ),
  )
}

/** The generated code, apart from the order of its members and its copy of the source. */
function clientOf(source: string): readonly string[] {
  const [code = ''] = typeScriptOf(compileModule(source)).split('const $parts')
  return code.split('\n').sort()
}

it.each(['hotel.decree', '../indexes/blog.decree'])('any split of %s generates the same client', (path) => {
  const expected = clientOf(read(path))
  fc.assert(
    fc.property(splitsOf(read(path)), (source) => void expect(clientOf(source)).toEqual(expected)),
    RUNS,
  )
})

it('any split returns the same results, stores the same totals, and fails in the same statements', async () => {
  const args = fc.record({
    id: fc.nat(3),
    owner: fc.constantFrom('ann', 'bob'),
    cents: fc.constantFrom<number | bigint>(0, 5, 70, 2n ** 63n - 1n),
  })
  const calls = fc.sample(fc.tuple(fc.nat(2), args), { ...RUNS, numRuns: 40 })
  const outcomesOf = async (source: string) => {
    await using db = await openLocal({ callTimeoutMs: 60_000 })
    await db.modules.deploy(source)
    const outcomes: unknown[][] = []
    for (const [n, given] of calls) {
      const outcome = await db.call(`large.charge0_${n}`, { ...given }).then(
        ({ status, value }) => [status, value],
        ({ code, position }) => [code, position && excerptAt(source, offsetAt(source, position)!)],
      )
      outcomes.push([...outcome, await db.get('balance/revenue')])
    }
    return outcomes
  }
  const expected = await outcomesOf(LEDGER)
  expect(new Set(expected.map(([status]) => status))).toEqual(new Set(['committed', 'aborted', 'overflow']))
  await fc.assert(
    fc.asyncProperty(splitsOf(LEDGER), async (source) => void expect(await outcomesOf(source)).toEqual(expected)),
    RUNS,
  )
})
