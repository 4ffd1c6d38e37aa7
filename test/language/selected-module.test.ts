import fc from 'fast-check'
import { expect, test } from 'vitest'
import { compile, LanguageError } from '../../lang/index.ts'
import { parseShape, treeOf } from '../../lang/parse/parse.ts'
import { scan } from '../../lang/parse/scan.ts'
import { checkStatements } from '../../lang/tools/check-statements.ts'
import { prepareProgram, selectModule } from '../../lang/tools/selected-module.ts'
import { rounds } from '../support/rounds.ts'
import { arbitraryFrom } from './choices.ts'
import { randomCase } from './random-tree.ts'

const SHOP = selectModule('module shop; key order("order", id: int): {cents: int, paidAt: int?};')

function errorOf(act: () => unknown): string | undefined {
  try {
    act()
    return undefined
  } catch (error) {
    if (error instanceof LanguageError) return error.message.split('\n')[0]
    throw error
  }
}

/** Returns the literals and the statements without positions. A module's parameters are converted back to `$name`. */
function meaningOf(text: string, prefix = '') {
  const { shape, literals } = scan(text)
  const tree = treeOf(parseShape({ type: 'parse', shape }))
  const [program] = tree.type === 'module' ? tree.programs : [{ ...tree, parameters: [] }]
  const json = JSON.stringify(program?.body, (field, node) => {
    if (/^at$|At$/.test(field)) return undefined
    const isParameter = node?.type === 'variable' && program?.parameters.some(({ name }) => name === node.name)
    return isParameter ? { type: 'parameter', name: node.name.slice(prefix.length) } : node
  })
  return { literals, statements: JSON.parse(json) }
}

/** In half of the programs, one word becomes a parameter. The first statement prevents an implicit `return`. */
const texts = arbitraryFrom((choices) => {
  const { text, tokens } = randomCase(choices, true, 20)
  const words = [...tokens.keys()].filter((at) => /^[a-z]/.test(tokens[at] ?? ''))
  const changed = words.length > 0 && choices.chance(50) ? choices.pick(words) : undefined
  return `_k = 0; ${changed === undefined ? text : tokens.with(changed, `$${tokens[changed]}`).join(' ')}`
})

test('selecting a module neither changes a random program nor makes an invalid one valid', () => {
  const seen = { withParameters: 0, validOnlyIfRenamed: 0 }
  fc.assert(
    fc.property(texts, (typed) => {
      const { text, parameterPrefix } = prepareProgram(typed, SHOP)
      const isValid = errorOf(() => compile(typed)) === undefined
      expect(errorOf(() => checkStatements(typed, SHOP)) === undefined).toBe(isValid)
      if (isValid) expect(meaningOf(text, parameterPrefix)).toEqual(meaningOf(typed))
      if (isValid && /\$\w/.test(typed)) seen.withParameters += 1
      if (!isValid && errorOf(() => compile(text)) === undefined) seen.validOnlyIfRenamed += 1
    }),
    { numRuns: rounds(2_000, 250) },
  )
  expect(seen.withParameters).toBeGreaterThan(20)
  expect(seen.validOnlyIfRenamed).toBeGreaterThan(5)
}, 600_000)

test.each([
  'o = {}; o.$field = 1; put "k" o;',
  'put "k" {$field: 1};',
  'put "k" {$field};',
  'for $x in [1] { put "k" $x; }',
  'put "a" 1; } program unused() { put "b" 2;',
])('%s has the same syntax error as without a module', (typed) => {
  expect(() => checkStatements(typed, SHOP)).toThrow(errorOf(() => compile(typed)))
})

const TYPO = 'for k, o in scan order() limit 9 { if o.paid_at == null { delete k; } }'

test.each([
  [TYPO, 'unknown-field'],
  [`${TYPO} // decree-ignore(type-mismatch)`, 'unknown-field'],
  [TYPO.replace('order()', '"order/"'), 'key-spelling'],
  ['put order($id) {cents: "1"}', 'type-mismatch'],
  ['put order(1) {cents: 1, paid: 2}', 'extra-field'],
  ['if get order(1)?.cents != "0" { delete order(1); }', 'never-equal'],
])('%s is rejected', (typed, rule) => {
  expect(checkStatements(typed, SHOP).rejection).toContain(`decree-ignore(${rule})`)
})

test.each([
  [`${TYPO} // decree-ignore(unknown-field)`, 0],
  [`// decree-ignore\n${TYPO}`, 0],
  ['put order($id) {cents: $cents}; put "other" 1;', 0],
  ['delete "order/old" // decree-ignore(key-spelling)', 0],
  ['get order(1)?.paid_at', 1],
  ['unused = 1; delete order(1);', 1],
  ['put "t" 1 ttl 3600;', 1],
])('%j may run, with %i notes', (typed, count) => {
  expect(checkStatements(typed, SHOP)).toEqual({ notes: Array(count).fill(expect.anything()) })
})

test("findings in the module's declarations do not concern the statements", () => {
  const module = selectModule('module m; key a("k", id: int): int; key b("k", id: int): string;')
  expect(checkStatements('put a(1) 1', module)).toEqual({ notes: [] })
})
