import { expect, test } from 'vitest'
import { format } from '../../../lang/tools/format.ts'
import { highlight } from '../../../lang/tools/highlight.ts'
import { parametersIn } from '../../../lang/tools/parameters.ts'
import { diagnose } from './diagnose.ts'
import { findReferences } from './references.ts'
import { Source } from './source.ts'
import { complete, describeName, findDefinition } from './symbols.ts'

const TEXT = `module m;

const LIMIT = 10;

type Poor = {status: "poor", missing: int};
type Result =
  | {
    status: "ok",
    /// Identifies the reservation.
    hold: string,
    isNew: bool = true,
    calls: int = LIMIT,
  }
  | Poor;

export program f(r: Result, options: {n: int} = {n: LIMIT}, size: int = 1): {k: "a"} | {k: "b"} {
  if r.status == "ok" {
    put (r.hold) options.n + size;
  }
  return {k: "a"};
}
`
const source = new Source(TEXT)
const offsetAfter = (before: string) => TEXT.indexOf(before) + before.length
const after = (before: string) => source.placeAt(offsetAfter(before) + 1)!
const labelsAfter = (before: string) => complete(source, offsetAfter(before)).suggestions.map(({ label }) => label)

test('the formatter keeps unions, defaults and the comments of fields', () => {
  expect(diagnose(source)).toEqual([])
  expect(format(TEXT)).toBe(TEXT)
})

test('completion offers the fields that the tested tag allows', () => {
  expect(labelsAfter('if r.')).toEqual(['status'])
  expect(labelsAfter('put (r.')).toEqual(['status', 'hold', 'isNew', 'calls'])
  expect(labelsAfter('r.status == "')).toEqual(['ok', 'poor'])
  expect(labelsAfter('  }\n  | ')).toContain('Poor')
  expect(labelsAfter('calls: int = ')).toEqual(['true', 'false', 'LIMIT'])
})

test('hover and completion show the comment of a field', () => {
  const documented = { documentation: 'Identifies the reservation.' }
  expect(describeName(source, after('put (r.'))).toMatchObject(documented)
  expect(complete(source, offsetAfter('put (r.')).suggestions[1]).toMatchObject(documented)
})

test('names in unions and defaults have definitions and references', () => {
  expect(findDefinition(source, after('  }\n  | '))).toBe(after('\ntype ').token)
  expect(findDefinition(source, after('calls: int = '))).toBe(after('const ').token)
  expect(findReferences(source, after('const ').token)).toHaveLength(3)
  expect(findReferences(source, after('\ntype ').token)).toHaveLength(2)
})

test('a default is not mistaken for a type or a parameter', () => {
  expect(highlight(TEXT).find(({ start }) => start === offsetAfter('bool = '))?.look).toBe('constant')
  expect(parametersIn(TEXT)).toEqual(['r', 'options', 'size'])
})
