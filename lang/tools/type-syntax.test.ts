import { expect, it } from 'vitest'
import { completionOf } from './completion.ts'
import { format } from './format.ts'
import { highlight } from './highlight.ts'

const FORMATTED = `module m;

type Status = "on" | 'off';
type User = {"content-type": string, status: Status?};

program f(): User? {
  u: User? = get "u";
  if u == null {
    n: [int] = [int(1.5)];
    put "u" {a: float(n[0])};
  }
}

type Late = {
  cents: int, // including tax
};
`

it('formats types, and keeps comments beside their fields', () => {
  expect(format(FORMATTED)).toBe(FORMATTED)
  const at = FORMATTED.indexOf('type Late')
  expect(format(FORMATTED.slice(0, at).replace(/\s*([:|={};])\s*/g, '$1') + FORMATTED.slice(at))).toBe(FORMATTED)
})

it('highlights types in declarations and variables, but not in maps', () => {
  const keywords = highlight(FORMATTED).flatMap(({ start, end, look }) =>
    look === 'keyword' ? [FORMATTED.slice(start, end)] : [],
  )
  expect(keywords.join(' ')).toBe('module type type string Status program User User get if int put type int')
})

it.each([
  ['ty', ['type']],
  ['type A = [St', ['Status']],
  ['program g(a: L', ['Late']],
  ['program g() { if true {} a: Us', ['User']],
  ['program g() { zed: int = 1; return z', ['zed']],
  ['program g() { return {a: Us', []],
])('completes %s', (text, expected) => {
  expect(completionOf(FORMATTED + text, []).candidates.map((candidate) => candidate.text)).toEqual(expected)
})
