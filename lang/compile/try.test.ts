import { describe, expect, test } from 'vitest'
import { compile, compileModule, type RunOptions } from '../index.ts'
import { costs } from '../limits.ts'
import { catalogOf } from '../testing/catalog.ts'
import { Memory } from '../testing/memory.ts'
import { explain } from '../tools/explain.ts'
import { format } from '../tools/format.ts'
import { highlight } from '../tools/highlight.ts'

const run = (text: string, options?: RunOptions) => new Memory().run(text, {}, options)
const costOf = (text: string) => compile(text).tryRun(new Memory(), new Map()).report?.usage.cost ?? 0
const HEAD = 'module m; key user("user", id: int): {mail: string};'
const rulesOf = (programs: string) => compileModule(`${HEAD} ${programs}`).findings.map(({ rule }) => rule)

describe('at run time', () => {
  test('a caught abort restores variables, even those that are updated in place', () => {
    const text = 'l = []; l += [1]; try { l += [2]; n = 1; abort l; } catch r { l += [3]; } return [l, n, r];'
    expect(run(text).value).toEqual([[1n, 3n], null, [1n, 2n]])
  })

  test('the program commits without a value, and reports the discarded reads', () => {
    const store = new Memory()
    store.run('put "a1" 1;')
    const text = 'put "b" 1; try { get ("a" + "1"); put "b" 2; abort "no"; } catch r { put "c" r; }'
    const { result, report } = compile(text).tryRun(store, new Map())
    expect(result).toMatchObject({ status: 'committed', value: null, reads: new Map([['a1', 1n]]) })
    expect([...(result?.writes ?? [])].map(([key, { value }]) => [key, value])).toEqual([
      ['b', 1n],
      ['c', 'no'],
    ])
    expect(report?.findAbort).toBeUndefined()
  })

  test('return keeps the writes, and an abort in the handler is not caught', () => {
    expect(run('try { put "a" 1; return 2; } catch r { return 3; }')).toMatchObject({ value: 2n, writes: { size: 1 } })
    expect(run('put "a" 1; try { abort 1; } catch r { abort r + 1; }')).toMatchObject({ status: 'aborted', value: 2n })
  })

  test('a scan finds a restored write, although the first scan ran while it was deleted', () => {
    const text = 'put "a" 1; put "b" 1; try { delete "a"; abort scan ""; } catch r { return [len(r), len(scan "")]; }'
    expect(run(text).value).toEqual([1n, 2n])
  })

  test('discarded writes do not count towards the size of the patch', () => {
    const text = 'for i in range(3) { try { put str(i) $v; abort 1; } catch _ {} } put "a" $v;'
    expect(new Memory().run(text, { v: 'x'.repeat(1_000_000) }).writes.size).toBe(1)
  })

  test('a deferred deletion of an owner is undone', () => {
    const store = new Memory()
    store.run('put "o" 1; for i in range(5) { put $"k{i}" i ttl "o"; }')
    const result = store.run('try { delete "o"; abort 1; } catch _ {} return len(scan "k");', {}, { ownedMax: 2 })
    expect(result).toMatchObject({ value: 5n, writes: { size: 0 }, deferred: new Set() })
  })

  test('an undone deletion of an owner does not count towards ownedMax, but its work is bounded', () => {
    const store = new Memory()
    store.run('put "o" 1; for i in range(5) { put $"k{i}" i ttl "o"; } put "p" 1; put "q" 1 ttl "p";')
    const undone = 'try { delete "o"; abort 1; } catch _ {}'
    const { writes } = store.run(`${undone} delete "p"; put "p" 2;`, {}, { ownedMax: 3 })
    expect([...writes.keys()].sort()).toEqual(['p', 'q'])
    for (const ownedMax of [3, 10])
      expect(() => store.run(`for _ in range(9000) { ${undone} }`, {}, { ownedMax })).toThrow(
        expect.objectContaining({ code: 'limit_exceeded' }),
      )
  })

  test('the cost of an undo does not reveal an indexed field', () => {
    const indexes = catalogOf(`${HEAD} index byMail of user(mail);`)
    const store = new Memory()
    store.run('put key("user", 1) {mail: "a"};', {}, { indexes })
    const guard = { mayRead: () => false, mayScan: () => false, mayWrite: () => true }
    const program = compile('try { put key("user", 1) {mail: $guess}; abort 1; } catch _ {}')
    const [right, wrong] = ['a', 'b'].map((guess) =>
      program.tryRun(store, new Map([['guess', guess]]), { indexes, guard }),
    )
    expect(right?.result?.status).toBe('committed')
    expect(right?.report?.usage.cost).toBe(wrong?.report?.usage.cost)
  })

  test.each([
    ['try { put "s" 1; abort revision "s"; } catch _ {}', ['s']],
    ['try { put "s" 1; try { abort entry("s"); } catch r { abort r; } } catch _ {}', ['s']],
    ['try { put "s" 1; abort revision "t"; } catch _ {}', []],
    ['put "s" 1; try { put "s" 2; abort revision "s"; } catch _ {}', []],
  ])('a discarded write is reported if its revision was read: %s', (text, expected) => {
    const keys: string[] = []
    run(text, { onDiscarded: (key) => keys.push(key) })
    expect(keys).toEqual(expected)
  })

  test.each(['; x = scan "t/" limit 1', ' ttl "o"; x = owned("o")'])(
    'discarded writes do not make later reads more expensive: %s',
    (rest) => {
      const cost = (count: number) =>
        costOf(`put "o" 1; for i in range(${count}) { try { put key("t", i) 1${rest}; abort 1; } catch _ {} }`)
      expect(cost(40) - cost(30)).toBeGreaterThan(0)
      expect(cost(40) - cost(30)).toBeLessThanOrEqual(cost(20) - cost(10) + 2)
    },
  )

  test('a scan finds a key that is written again after a large undo', () => {
    const block = 'try { for i in range(99) { put str(i) 1; } abort scan ""; } catch _ {}'
    expect(run(`put "a" 1; ${block} put "7" 2; return scan "";`).value).toEqual([
      ['7', 2n],
      ['a', 1n],
    ])
  })

  test('the value of ?? abort is not blamed for an earlier join with null', () => {
    const text = 'try { put "a" ("x" + get "n"); get (get "n" ?? abort "p/"); } catch p { delete scan p; }'
    expect(run(text).status).toBe('committed')
  })

  test('errors are not caught', () => {
    const guard = { mayRead: () => true, mayScan: () => true, mayWrite: () => false }
    const source = `${HEAD} unique index byMail of user(mail);`
    const twins = `${source} export program f() { try { for i in [1, 2] { put user(i) {mail: "a"}; } } catch _ {} }`
    for (const [code, act] of Object.entries({
      division_by_zero: () => run('try { return 1 / 0; } catch _ {}'),
      limit_exceeded: () => run('for _ in range(9000) { try { abort 1; } catch _ {} }'),
      not_allowed: () => run('try { put str(1) 1; abort 1; } catch _ {}', { guard }),
      duplicate: () => run(twins, { indexes: catalogOf(source) }),
    }))
      expect(act).toThrow(expect.objectContaining({ code }))
  })

  test.each([
    'p = "t/" + get "x"; try { p = "a"; abort 1; } catch _ {} delete scan p;',
    'try { abort "t/" + get "x"; } catch p { delete scan p; }',
  ])('delete scan still rejects a prefix that was joined with null: %s', (text) => {
    expect(() => run(text)).toThrow('adding null')
  })

  test('undoing costs a step for each write of the block, whatever was written before', () => {
    const puts = (count: number) => `for i in range(${count}) { put str(i) 1; }`
    const undoing = (before: number, inside: number) =>
      costOf(`${puts(before)} try { ${puts(inside)} abort 1; } catch _ {}`) -
      costOf(`${puts(before)} try { ${puts(inside)} return 1; } catch _ {}`)
    expect([undoing(0, 10), undoing(500, 10), undoing(0, 30)]).toEqual([10, 10, 30].map((n) => costs.caught + n))
  })
})

describe('the checker', () => {
  test('infers the reason from the aborts of the block and its callees', () => {
    const helper = 'program g(n: int) { try { abort 1.5; } catch _ {} if n > 0 { abort {code: "a", n}; } }'
    const using = (result: string) =>
      rulesOf(`${helper} export program f(): ${result} { try { g(1); } catch r { return r.n; } abort 1; }`)
    expect([using('int'), using('string')]).toEqual([[], ['type-mismatch']])
  })

  test('forgets what a discarded block has established', () => {
    const body = 'try { put user(1) {mail: "a"}; if b { abort 1; } READ } catch _ { CAUGHT } return "";'
    const rules = (place: string) =>
      rulesOf(
        `export program f(b: bool): string { ${body.replace(place, 'return get user(1).mail;').replace(/READ|CAUGHT/, '')} }`,
      )
    expect([rules('READ'), rules('CAUGHT')]).toEqual([[], ['type-mismatch']])
  })

  test('a stored condition does not abort again where it is tested', () => {
    const body = 'ok = g(n) && n < 0; try { if ok { abort "a"; } } catch r { return r; } return "";'
    const helper = 'program g(n: int): bool { if n > 5 { abort 1; } return n > 1; }'
    expect(rulesOf(`${helper} export program f(n: int): string { ${body} }`)).toEqual([])
  })

  test('a helper guards against null only if its abort can escape', () => {
    const rules = (handler: string) =>
      rulesOf(`program need(x: any) { try { if x == null { abort 1; } } catch r { ${handler} } }
        export program f(n: int?): int { need(n); return n; }`)
    expect([rules('abort r;'), rules('')]).toEqual([[], ['type-mismatch']])
  })

  test('warns about a block that cannot abort', () => {
    expect(rulesOf('export program f() { try { put user(1) {mail: "a"}; } catch _ {} }')).toEqual(['nothing-to-catch'])
  })

  test.each([
    ['', ['own']],
    ['abort r;', ['helper', 'inner', 'own']],
    ['g();', ['helper', 'own']],
    ['r = str(r); abort r;', [null, 'own']],
  ])('lists only the codes that can escape the handler {%s}', (handler, codes) => {
    const { parts } = compileModule(`module m; program g() { abort "helper"; }
      export program f(b: bool) { try { if b { abort "inner"; } g(); } catch r { ${handler} } abort "own"; }`)
    expect(parts.flatMap(({ abortCodes }) => abortCodes)).toEqual(codes)
  })
})

test('explain bounds the cost of both outcomes', () => {
  for (const fails of [true, false]) {
    const text = `try { put "a" 1; x = 1; put "b" x; if ${fails} { abort 1; } } catch r { put "c" r; }`
    const { least, most } = explain(text).cost
    expect(costOf(text)).toBeGreaterThanOrEqual(least)
    expect(costOf(text)).toBeLessThanOrEqual(most ?? 0)
  }
})

test('the formatter keeps the comments around catch', () => {
  expect(format('try{abort 1}/* a */catch r{try{}catch s{}}')).toBe(
    'try {\n  abort 1;\n} catch r {\n  /* a */\n  try {} catch s {}\n}\n',
  )
})

test('try and catch are keywords only in a try statement', () => {
  const text = 'try = 1; try { catch = try; } catch try {} catch = 2; return catch;'
  const keywords = highlight(text).filter(({ look }) => look === 'keyword')
  expect(keywords.map(({ start }) => start)).toEqual([9, 30, 54])
  expect(run(text).value).toBe(2n)
})
