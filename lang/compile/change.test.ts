import fc from 'fast-check'
import { expect, test } from 'vitest'
import { rounds } from '../../test/support/rounds.ts'
import { compile, LanguageError } from '../index.ts'
import { measure } from '../testing/measure.ts'
import { Memory } from '../testing/memory.ts'

const variable = fc.constantFrom('a', 'b', 'm', 'n')
const value = fc.oneof(
  variable,
  variable.map((name) => `[${name}]`),
  variable.map((name) => `len(${name})`),
  variable.map((name) => `(get "${name}") ?? ${name}`),
  fc.constantFrom('1', 'null', '[]', '{}', '{a: [2]}'),
)
const change = fc.oneof(
  fc.tuple(fc.constantFrom('a', 'b'), value).map(([name, x]) => [name, `append(${name}, ${x})`] as const),
  fc
    .tuple(fc.constantFrom('m', 'n'), fc.constantFrom('a', 'b'), value)
    .map(([name, k, x]) => [name, `set(${name}, "${k}", ${x})`] as const),
  fc.tuple(fc.constantFrom('a', 'b'), value).map(([name, x]) => [name, `set(${name}, 0, ${x})`] as const),
)
/** Two forms of the same statement: one that may mutate values in place, and one that copies them. */
const statement: fc.Arbitrary<readonly [string, string]> = fc.letrec<{ one: readonly [string, string] }>((tie) => ({
  one: fc.oneof(
    { maxDepth: 2, depthIdentifier: 'loops' },
    change.map(([name, x]) => [`${name} = ${x};`, `copy = ${x}; ${name} = copy;`] as const),
    fc
      .tuple(fc.constantFrom('a', 'b'), value)
      .map(([name, x]) => [`${name} += [${x}];`, `copy = ${name} + [${x}]; ${name} = copy;`] as const),
    fc
      .tuple(fc.constantFrom('m', 'n'), value)
      .map(([name, x]) => [`${name}.b = ${x};`, `copy = set(${name}, "b", ${x}); ${name} = copy;`] as const),
    fc
      .oneof(
        fc.tuple(fc.constantFrom('a = b;', 'b = a;', 'm = n;', 'n = m;', 'b = [a]; a = b[0];', 'a = b + [];')),
        variable.map((name) => [`put "${name}" ${name};`]),
      )
      .map(([text]) => [text, text] as const),
    fc.tuple(variable, fc.array(tie('one'), { minLength: 1, maxLength: 3 })).map(([name, block]) => {
      const [changing, copying] = [0, 1].map((form) => block.map((each) => each[form]).join(' '))
      return [`for x in ${name} { ${changing} }`, `for x in ${name} { ${copying} }`] as const
    }),
  ),
})).one

test('updating in place produces the same result as copying', () => {
  const before = 'a = [0]; b = [[1]]; m = {a: 1}; n = {b: {}};'
  const after = 'return [a, b, m, n];'
  fc.assert(
    fc.property(fc.array(statement, { minLength: 3, maxLength: 9 }), (statements) => {
      const [changed, copied] = [0, 1].map((form) => {
        const text = `${before} ${statements.map((each) => each[form]).join(' ')} ${after}`
        return outcomeOf(text)
      })
      // Copying costs more than updating in place, so skip the comparison if the copying variant exceeds a limit.
      fc.pre(copied !== 'limit_exceeded')
      expect(changed).toEqual(copied)
    }),
    { numRuns: rounds(200, 20) },
  )
})

test('in-place updates never modify parameters or stored values', () => {
  const store = new Memory()
  store.run('put "list" [1]; put "map" {a: 1};')
  const given = { list: [1n], map: new Map([['a', 1n]]) }
  store.run('a = $list; a = append(a, 2); a = append(a, 3); m = $map; m = set(m, "a", 2); m = set(m, "a", 3);', given)
  store.run('a = get "list"; a = append(a, 2); a = append(a, 3); m = get "map"; m = set(m, "a", 2);')
  expect(given).toEqual({ list: [1n], map: new Map([['a', 1n]]) })
  expect(store.run('return [get "list", get "map"];').value).toEqual([[1n], new Map([['a', 1n]])])
})

test('appending in a loop has linear cost', () => {
  const costOf = (count: number): number => {
    const text = 'x = []; m = {}; for n in range($count) { x = append(x, n); m = set(m, "a", len(x)); } return x;'
    return measure(compile(text), new Memory(), new Map([['count', BigInt(count)]]), { costMax: 1_000_000 }).cost
  }
  expect(costOf(8_000)).toBeLessThan(2.1 * costOf(4_000))
})

function outcomeOf(text: string): unknown {
  try {
    const { value, writes } = compile(text).run(new Memory(), new Map(), { costMax: 1_000 })
    return { value, writes }
  } catch (error) {
    if (error instanceof LanguageError) return error.code
    throw error
  }
}
