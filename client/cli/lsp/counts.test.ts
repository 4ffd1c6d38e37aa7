import { expect, test } from 'vitest'
import { diagnose } from './diagnose.ts'
import { findReferences, rename } from './references.ts'
import { Source } from './source.ts'
import { complete, describeName } from './symbols.ts'

const TEXT = `module m;
key task("task", org: string, id: int): {points: int};
index byOrg of task(org, id) count(org) sum(points);
export program total(o: string) { return byOrg(o).sum; }
`
const plain = new Source(TEXT)
const grouped = new Source(`${TEXT}export program orgs() { return [g.org for g, _ in scan byOrg() groups]; }`)
const offsetAfter = ({ text }: Source, before: string) => text.indexOf(before) + before.length
const after = (source: Source, before: string) => source.placeAt(offsetAfter(source, before) + 1)!

test('references include counted columns, summed fields and their uses', () => {
  expect(findReferences(grouped, after(grouped, 'count(').token)).toHaveLength(4)
  expect(findReferences(plain, after(plain, 'sum(').token).map(({ text }) => text)).toEqual(['points', 'points', 'sum'])
})

test('a counted part can be renamed, unless a scan yields its name', () => {
  expect(rename(plain, after(plain, 'count(').token, 'team')).toHaveLength(3)
  expect(() => rename(grouped, after(grouped, 'count(').token, 'team')).toThrow('columns or groups')
  expect(() => rename(plain, after(plain, 'sum(').token, 'score')).toThrow('stored values')
})

test.each([
  ['count(', 'org: string'],
  ['sum(', 'points: int'],
  ['(o).', 'sum: int'],
  ['[g.', 'org: string'],
  ['count(org) ', undefined],
])('hover after %s', (before, detail) => {
  expect(describeName(grouped, after(grouped, before))?.detail).toBe(detail)
})

test.each([
  ['(o).', ['count', 'sum']],
  ['[g.', ['org']],
])('completion after %s', (before, labels) => {
  expect(complete(grouped, offsetAfter(grouped, before)).suggestions.map(({ label }) => label)).toEqual(labels)
})

test('the editor shows growing reads', () => {
  expect(diagnose(grouped)).toMatchObject([{ severity: 'warning', rule: 'growing-read' }])
})
