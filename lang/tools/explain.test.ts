import { describe, expect, test } from 'vitest'
import { compile } from '../index.ts'
import { limits } from '../limits.ts'
import { errorOf } from '../testing/errors.ts'
import { explain } from './explain.ts'

describe('explain', () => {
  test('lists the statically known keys that are read, scanned and written', () => {
    const text = `get "b"; x = exists $p; y = version "a"; z = revision (x);
      if x { put "w" get $q; delete $p; put ("w" + "x") scan "s/"; } r = scan $r after "t"; get "b";`
    expect(explain(text)).toMatchObject({
      canWrite: true,
      reads: { keys: ['a', 'b'], parameters: ['p', 'q'], computed: true },
      scans: { keys: ['s/'], parameters: ['r'], computed: false },
      writes: { keys: ['w'], parameters: ['p'], computed: true },
      parameters: [
        { name: 'p', isKey: true },
        { name: 'q', isKey: true },
        { name: 'r', isKey: false },
      ],
      variables: ['x', 'y', 'z', 'r'],
    })
  })

  test('counts the key of `expires` and keys in a `ttl` expression as reads', () => {
    expect(explain('x = expires "a"; put "b" 1 ttl get "c";')).toMatchObject({
      reads: { keys: ['a', 'c'] },
      writes: { keys: ['b'] },
    })
  })

  test('reports that a program without put or delete cannot write', () => {
    expect(explain('abort get "a" + "put";')).toMatchObject({ canWrite: false, writes: { keys: [], computed: false } })
  })

  test('gives the same shape to programs that differ only in literals, comments and spacing', () => {
    const shape = 'put ‹string› [‹int›, ‹float›];\n'
    expect(explain('put "a" [1, 2.5]; // c').shape).toBe(shape)
    expect(explain('put("bcd")\n\n[(77),1e9,];').shape).toBe(shape)
    expect(explain('put "a" [1.0, 2.5];').shape).not.toBe(shape)
  })

  test('reports the size, nesting depth and token count', () => {
    expect(explain('get "é" ; x=-(1);')).toMatchObject({
      bytes: { is: 18, max: limits.programBytesMax },
      nesting: { is: 2, max: limits.nestingMax },
      tokens: { is: 10, max: 8_000 },
    })
  })

  test.each([
    ['x = 1;', 1, 1, []],
    ['x = -1 * 2;', 3, 3, []],
    ['x = 2 - 3;', 2, 2, ['values']],
    ['x = [1, {a: 2}];', 6, 6, []],
    ['get "a"; get "a";', 52, 52, ['values']],
    ['get "a"; put "a" 1;', 27, 27, ['values']],
    ['put "a" 1; put "a" 2; delete "b";', 39, 39, ['values']],
    ['if true { get "a"; } else { get "b"; x = 1; }', 52, 53, ['values']],
    ['if true { return 1; } x = 1; x = 2;', 2, 4, []],
    ['x = true && false && true;', 2, 4, []],
    ['x = false ? 1 : false ? 2 : -3;', 2, 4, []],
    ['x = $"{1} {2}";', 3, 3, ['values']],
    ['x = null?.a[-1];', 1, 4, []],
    ['return;', 1, 1, []],
    ['module m; export program p() { if false { get "a"; } }', 1, 27, ['values']],
    ['module m; export program p() { q(); q(); } program q() { return get "a"; }', 62, 62, ['values']],
    ['module m; export program p() { get "a"; q(); } program q() { put "a" 1; }', 32, 50, ['values']],
    ['module m; export program p() { q(); put "a" 1; } program q() { get "a"; }', 32, 50, ['values']],
    ['module m; export program p() { q(); get "a"; } program q() { r(); } program r() { abort 1; }', 1, 37, ['values']],
    ['module m; export program p(a: int?): int? { x: int? = a; return x; }', 2, 6, ['values']],
    ['x = null ?? 1 ?? 2;', 2, 4, []],
    ['put "a" 1 ttl 2 * 3; x = expires "a";', 46, 46, ['values']],
  ])('%s costs from %i to %i', (text, least, most, dependsOn) => {
    expect(explain(text).cost).toEqual({ least, most, dependsOn, max: limits.costMax })
    const run = (costMax: number) =>
      compile(text).run({ revision: 0, get: () => undefined, scan: () => [] }, new Map(), { costMax })
    expect(() => run(most)).not.toThrow()
    expect(errorOf(() => run(least - 1))).toMatchObject({ limit: { name: 'costMax' } })
  })

  test('reports no maximum cost for loops and scans', () => {
    expect(explain('for x in scan "a" { get "b"; }').cost).toEqual({
      least: 77,
      most: null,
      max: limits.costMax,
      dependsOn: ['loop', 'scan', 'values'],
    })
  })

  test('treats a comprehension as a loop, even in a called program', () => {
    const { cost } = explain('module m; export program p() { q(); } program q() { return [get k for k in []]; }')
    expect(cost).toMatchObject({ least: 8, most: null, dependsOn: ['loop', 'values'] })
  })

  test('explains each exported program with its helpers, and all of them together', () => {
    const text = `module m;
      export program read(): int { return helper(); }
      export program write(n: int) { put "b" n ttl 30; }
      program helper() { return get "a"; }
      program unused() { delete "c"; }`
    expect(explain(text)).toMatchObject({
      module: {
        name: 'm',
        programs: [
          { signature: 'read(): int', canWrite: false, reads: { keys: ['a'] } },
          { signature: 'write(n: int)', canWrite: true, reads: { keys: [] }, parameters: [{ name: 'n' }] },
        ],
      },
      canWrite: true,
      writes: { keys: ['b'] },
      cost: { least: 19, most: 33 },
      notes: [{ position: { line: 3 } }],
      bytes: { max: limits.moduleBytesMax },
    })
    expect(explain('module m;')).toMatchObject({ module: { programs: [] }, cost: { least: 0, most: 0 } })
  })

  test('does not follow every path through a call graph', () => {
    const callers = Array.from({ length: 15 }, (_, n) => `program p${n}() { ${`p${n + 1}();`.repeat(8)} }`)
    const calls = (8 ** 16 - 8) / 7
    expect(explain(`module m; export ${callers.join(' ')} program p15() {}`).cost.most).toBe(5 * calls)
  })

  test('assumes that a stored program can do anything', () => {
    expect(explain('call bank.transfer')).toMatchObject({ call: 'bank.transfer', canWrite: true, cost: { most: null } })
  })

  test("keeps a template's expressions in the shape, but not its literal text", () => {
    expect(explain("return $'a{$x}b{1}';").shape).toBe('return $"‹string›{$x}‹string›{‹int›}‹string›";\n')
  })

  test('reports compile errors with their position', () => {
    expect(errorOf(() => explain('get "";'))).toMatchObject({ code: 'invalid_key' })
    expect(errorOf(() => explain('x = y;'))).toMatchObject({ code: 'unknown_name', position: { line: 1, column: 5 } })
    expect(errorOf(() => explain('x = {a: 1, "a": 2};'))).toMatchObject({ code: 'syntax_error' })
  })
})
