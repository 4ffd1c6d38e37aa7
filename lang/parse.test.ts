import { expect, test } from 'vitest'
import { type ParseJob, parseInTurns, parseParts } from './parse.ts'
import { scan } from './scan.ts'
import { parseDirectly } from './testing/parse.ts'

const jobOf = (text: string): ParseJob => ({ type: 'parse', shape: scan(text).shape })
const times = (count: number, text: (n: number) => string) => Array.from({ length: count }, (_, n) => text(n)).join('')
const sumOf = (terms: number) => `x = -1${' + 1'.repeat(terms)};`

test('any number of different statements is parsed in turns, one in each', () => {
  const turns = parseInTurns(jobOf(times(50, sumOf)))
  expect([...(turns ?? [])]).toHaveLength(50)
})

test('a statement that is too large for a turn is left to another thread', () => {
  expect(parseInTurns(jobOf(`get "a"; ${sumOf(97)}`))).not.toBeNull()
  expect(parseInTurns(jobOf(`get "a"; ${sumOf(98)}`))).toBeNull()
})

test.each([
  ['block', `if $a { ${times(100, (n) => `put k${n} [${n}, $p${n}];`)} } else { for k, v in m { break } } get "z";`],
  ['list', `put k [${times(100, (n) => `"a" + n${n},`)} 1.5] ttl 5;`],
  ['map', `put k {${times(20, (n) => `get${n}: [${times(20, (item) => `${item},`)}],`)}}; return m[1];`],
])('a large %s costs the parser only as much as its different parts', (_, text) => {
  expect(parseParts(scan(text).shape, 50)).toEqual(parseDirectly(text))
})

test.each([
  ['a list as an index', `x = y[${times(40, () => '1,')}];`],
  ['a map as a block', `if x {${times(40, () => 'a: 1,')}}`],
  ['a block as a map', `x = {${times(40, () => 'break;')}};`],
  ['two commas', `x = [${times(40, () => '1,')},];`],
  [
    'an item that only a block could have',
    `if x { break; ${times(40, () => 'x = 1;')} } x = [${times(40, () => '1,')} x = 1];`,
  ],
  ['another closing bracket', `x = [${times(40, () => '1,')}};`],
  ['no closing bracket', `x = [${times(40, () => '1,')}`],
  ['no semicolon behind a map', `if x { ${times(40, () => 'break;')} x = {a: 1} get k; }`],
])('what is wrong in large brackets is not overlooked: %s', (_, text) => {
  expect(parseDirectly(text).type).toBe('fault')
  expect(parseParts(scan(text).shape)).toBeNull()
})
