import { expect, it } from 'vitest'
import { DecreeError } from '../../client/errors.ts'
import { openLocal } from '../../client/local.ts'
import { compileModule } from '../../lang/module/module.ts'
import { fileIn, readPage } from './blocks.ts'
import { examplesOf, isAsShown } from './examples.ts'

const { blocks } = readPage('docs/tour.md')
const TABLES = blocks.filter(({ language }) => language === 'table')

it.each(TABLES)(
  'the rows of the tour at line $line pass the checks, deploy, and return what they show',
  async (table) => {
    const module = blocks.findLast(({ language, line }) => language === 'decree' && line < table.line)!
    const rows = examplesOf(table)
    expect(rows).not.toEqual([])
    const source = [module.text, ...rows.map(({ line, text }) => `export program row${line}() { ${text} }`)].join('\n')
    expect(compileModule(source)).toMatchObject({ notes: [], findings: [], growthWarnings: [] })
    await using db = await openLocal()
    await db.modules.deploy(module.text)
    const { name } = await db.modules.deploy(source)
    for (const { line, text, expected } of rows) {
      const actual = await db.call(`${name}.row${line}`).then(
        ({ status, value }) => (status === 'aborted' ? 'aborted:' : '') + JSON.stringify(value),
        (error) => DecreeError.from(error).code,
      )
      expect(isAsShown(expected.replace(/([:,]) /g, '$1'), actual), `${text} returns ${actual}`).toBe(true)
    }
  },
)

it('the module in docs/data-modelling.md pages, joins and counts', async () => {
  await using db = await openLocal()
  await db.modules.deploy(fileIn('docs/data-modelling.md', 'blog.decree'))
  const call = async (name: string, args: object) => (await db.call(`blog.${name}`, args)).value
  const post = { author: 'ann', title: 'Tea' }
  const publish = () => call('publish', { ...post, text: 'Boil the water.' })
  expect(await publish()).toBe('unknown_author')
  expect(await call('profile', { id: 'ann' })).toBe('not_found')
  await db.put('user/ann', { name: 'Ann' })
  expect(await call('profile', { id: 'ann' })).toEqual({ name: 'Ann', posts: 0, latest: null })

  for (let id = 1; id <= 21; id += 1) expect(await publish()).toBe(id)
  expect(await call('profile', { id: 'ann' })).toEqual({ name: 'Ann', posts: 21, latest: { ...post, id: 21 } })
  const { next } = (await call('newest', {})) as { next: string }
  expect(await call('newest', { cursor: next })).toEqual({ items: [{ ...post, id: 1, authorName: 'Ann' }], next: null })
})

it("the introduction's total covers more accounts than a scan can return", async () => {
  await using db = await openLocal()
  await db.modules.deploy(fileIn('docs/first-module.md', 'bank.decree'))
  await db.load(Array.from({ length: 5_000 }, (_, n) => [`account/n${n}`, { cents: 2 }] as const))
  expect((await db.call('bank.total')).value).toBe(10_000)
})
