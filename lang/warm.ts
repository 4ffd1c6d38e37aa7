import { parseShape } from './parse.ts'
import { compile } from './program.ts'
import type { ViewEntry } from './run.ts'
import { scan } from './scan.ts'
import type { Value } from './value.ts'

/**
 * Warms up the parser with programs that use every feature, because its first runs take ten times as long as later
 * ones, and then large programs and loops, whose first runs take up to five times as long. Each step parses or runs one
 * program, for a few milliseconds. Run it before the first requests, with other work between the steps.
 */
export function* warmUp(): Generator<undefined, void> {
  for (let round = 0; round < ROUNDS; round++) {
    for (const text of TEXTS) {
      parseShape({ type: 'parse', shape: scan(text).shape })
      yield
    }
  }
  const view = { revision: 0, get: () => undefined, scan: () => ROWS }
  for (let round = 0; round < IMPORTS; round++) {
    compile(IMPORT).run(view, new Map())
    yield
  }
  const program = compile(LOOP)
  for (let run = 0; run < RUNS; run++) {
    yield
    program.run(view, new Map())
  }
}

const ROUNDS = 4
const IMPORTS = 10
const RUNS = 20

/** Many statements of one structure, as most large programs have. */
export const IMPORT = 'put "a/1" {name: "b", n: 17, tags: ["c"]};'.repeat(50)

/** Filters, groups and sorts. */
export const LOOP = `
  rows = [];
  groups = {};
  for key, row in scan "a/" {
    if row.n >= 0 && row.of != "x" { rows = append(rows, {key: key, n: row.n}); }
    groups[row.of] = (groups[row.of] ?? 0) + 1;
  }
  return [groups, slice(sort(rows, "n"), -10), str(len(rows))];
`
const ROWS: readonly (readonly [string, ViewEntry])[] = Array.from({ length: 200 }, (_, index) => {
  const value = new Map<string, Value>([
    ['n', BigInt((index * 89) % 200)],
    ['of', `group ${index % 5}`],
  ])
  return [`a/${index}`, { value, version: 0, revision: 0 }]
})

/** Programs that together use every feature of the language. */
export const TEXTS: readonly string[] = [
  '',
  'get "a";',
  'put $k 1;',
  'x = get "a"; put "a" x + $n;',
  'delete "a"; return [1.5, "b", {c: null, "d": true}];',
  'if exists "a" && !false { abort "b"; } else if version "a" == 2 { } else { x = revision "a"; }',
  'put "a" $v ttl 1000; x = expires "a"; x.a[0] += 1; for y in x { break }',
  'for k, v in scan "a/" from $k to "b" after $k reverse limit 10 { if v.size[0] >= len(k) * 2 - -1 || k < "b" { put (k + "x") v ?? 0; } }',
]
