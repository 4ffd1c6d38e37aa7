import { parseShape } from '../../lang/parse/parse.ts'
import { scan } from '../../lang/parse/scan.ts'
import type { Value } from '../../lang/value.ts'
import type { Case } from './naive.ts'
import type { State } from './naive-store.ts'
import type { LaidOut } from './print.ts'

/**
 * A handwritten test program. It covers an error-prone case, or a past disagreement between the production interpreter
 * and the naive one.
 */
export interface Example {
  readonly name: string
  readonly text: string
  readonly parameters?: Readonly<Record<string, Value>>
}

/** Regression cases. When a randomized test fails, add the failing program here. */
export const examples: readonly Example[] = [
  { name: 'an empty upper bound does not hide an excessive limit', text: 'return scan "s" to "" limit 1000000;' },
  { name: 'float() accepts an integer outside the int range', text: 'return float("9223372036854775808");' },
  { name: 'an empty separator splits into code points', text: 'return [split("a😀", ""), split("", "")];' },
  { name: 'replace() rejects an empty search string', text: 'return replace("a", "", "b");' },
  { name: 'log() reads its arguments', text: 'log = 1; log(); log(log, get ("s" + "")); return log;' },
  { name: 'log() fails with its argument', text: 'log(1 / 0);' },
  { name: 'log() has no result', text: 'return log(2);' },
  { name: 'sum() skips nulls', text: 'return sum([null, 1, get "nothing"]);' },
  { name: 'json() rejects duplicate keys', text: 'return json("{\\"a\\":1,\\"a\\":2}");' },
  { name: 'an invalid key is rejected even in unreachable code', text: 'if false { delete (null); }' },
  { name: 'a malformed pair fails only when reached', text: 'for a, b in [["x", 1], [1, 2, 3]] { return a; }' },
  { name: 'negating the smallest int overflows', text: 'return [-9223372036854775808, - -9223372036854775808];' },
  { name: 'a put after a delete resets the version', text: 'put "s" 1; delete "s"; put "s" 2; return version "s";' },
  { name: 'a created and deleted key leaves no trace', text: 'put "new" 1; put "new" null; return revision "new";' },
  { name: 'a loop iterates over the original list', text: 'l = [1, 2]; for e in l { l = l + [e]; } return l;' },
  {
    name: 'a scan sees uncommitted writes in code point order',
    text: 'put "a\uffff" 1; put "a😀" 2; return scan "a";',
  },
  {
    name: 'maps do not inherit JavaScript properties',
    text: 'return [{}.constructor, {a: 1}["__proto__"], $m.toString];',
    parameters: { m: new Map() },
  },
  {
    name: 'variables do not inherit JavaScript properties',
    text: 'if false { __proto__ = 1; constructor = 2; } return [__proto__, constructor];',
  },
  { name: 'an aborted program reports its reads', text: 'put "s" "new"; x = get "s"; abort x;' },
  { name: 'an unreachable get still counts as a read', text: 'return 1; get "s";' },
  {
    name: 'a comprehension keeps the value of a list that changes later',
    text: 'l = []; l += [1]; a = [l for e in l]; l += [2]; b = [l for l in [l]]; l[0] = 3; return [a, b, l];',
  },
  {
    name: 'a conditional keeps the value of a list that changes later',
    text: 'l = []; l += [1]; a = true ? l : []; l += [2]; b = false ? [] : l; l += [3]; return [a, b, l];',
  },
  {
    name: 'a caller and a callee change their own copies',
    text: `module m;
      export program p() { l = []; l += [1]; a = grow(l); l += [3]; b = same(l); l = append(l, same(l)); a[0] = 4; return [a, b, l]; }
      program grow(l: [int]) { l += [2]; return l; }
      program same(l: any) { return l; }`,
  },
  {
    name: 'an argument is checked again after its list has changed',
    text: 'module m; export program p() { l = []; for e in [1, 2, "a"] { l += [e]; f(l); } } program f(l: [int]) {}',
  },
  {
    name: 'converting an argument does not change the variable',
    text: 'module m; export program p() { m.a = [1]; return [f(m), m]; } program f(m: {a: [float]}) { return m; }',
  },
  {
    name: 'a program shadows a function that changes its argument in place',
    text: 'module m; export program p() { l = [1]; l = append(l, 2); return l; } program append(l: any, e: int) { return e; }',
  },
  {
    name: 'null that was added to a string is tracked through comprehensions and templates',
    text: 'l = [$"{e}" for e in ["s" + null]]; delete scan (l[0]);',
  },
]

const state: State = {
  revision: 5,
  entries: new Map([
    ['s', { value: 'old', version: 3, revision: 4 }],
    ['a', { value: 1n, version: 0, revision: 2 }],
    ['gone', { value: null, version: 0, revision: 5 }],
  ]),
}

/** Converts an example into a test case. Throws an Error if its text does not parse. */
export function caseOf({ text, parameters }: Example): Case & LaidOut {
  const { shape, literals } = scan(text)
  const outcome = parseShape({ type: 'parse', shape })
  if (outcome.type === 'fault') throw new Error(`${text}: ${outcome.sentence}`)
  const given = new Map(Object.entries(parameters ?? {}))
  return { program: outcome.tree, literals, tokens: tokensOf(text), state, parameters: given, nowMs: 0 }
}

/** Splits a program into tokens, and returns the source text of each. */
export function tokensOf(text: string): readonly string[] {
  const tokens: string[] = []
  scan(text, { token: (start, end) => tokens.push(text.slice(start, end)) })
  return tokens
}
