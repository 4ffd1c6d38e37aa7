import { describe, expect, test } from 'vitest'
import { calledName, compile, compileModule, limits, type Value } from '../index.ts'
import { Memory } from '../testing/memory.ts'
import { programName } from './names.ts'
import { formatSignature } from './signature.ts'

const BANK = `/// Accounts.
module bank;

export program open(name: string, cents: int?) { put key("account", name) cents ?? 0; }

/// Moves money.
/// Returns the new balance.
export program transfer(from: string, to: string, cents: int): int {
  if balance(from) < cents { abort "insufficient funds"; }
  put key("account", from) balance(from) - cents;
  put key("account", to) balance(to) + cents;
  return balance(from);
}

export program balance(name: string): int {
  /* 😀 */ return get key("account", name) ?? 0;
}`

const bank = compileModule(BANK)
const [open = '', transfer = ''] = bank.programs.map(({ text }) => text)
const PAYMENT = { from: 'ann', to: 'ben', cents: 30n }

function run(declarations: string, args: Record<string, Value> = {}) {
  return new Memory().run(`module m; export program ${declarations}`, args)
}

function failure(code: string, message = ''): Error {
  return expect.objectContaining({ code, message: expect.stringContaining(message) })
}

describe('a module', () => {
  test('describes its exported programs', () => {
    expect(bank).toMatchObject({ name: 'bank', doc: 'Accounts.', notes: [] })
    expect(bank.programs.map((program) => [formatSignature(program), program.doc, program.canWrite])).toEqual([
      ['open(name: string, cents: int?)', '', true],
      ['transfer(from: string, to: string, cents: int): int', 'Moves money.\nReturns the new balance.', true],
      ['balance(name: string): int', '', false],
    ])
  })

  test('yields a standalone source for each program, which runs without reporting its reads', () => {
    const store = new Memory()
    store.run(open, { name: 'ann', cents: 100n })
    const { value, reads } = store.run(transfer, PAYMENT)
    expect([value, reads.size, store.get('account/ben')?.value]).toEqual([70n, 0, 30n])
    expect(transfer).not.toContain('open')
    expect(() => compile(BANK)).toThrow(failure('syntax_error', 'exports 3'))
  })

  test('reports the program, the helper and the position in the source', () => {
    const store = new Memory()
    store.run('put "account/ann" "much"')
    expect(() => store.run(transfer, PAYMENT)).toThrow(
      'bank.transfer, in balance (called at line 9): the result must be int, not string (line 16, column 11)',
    )
  })

  test('may be larger than a program', () => {
    const body = `{ return [${'1,'.repeat(limits.programTokensMax / 4)}]; }`
    const source = `module m; export program a() ${body} export program b() ${body}`
    expect(compileModule(source).programs).toHaveLength(2)
    expect(() => compile(source)).toThrow('programTokensMax')
    expect(() => compileModule(`${source} export program c() { a(); b(); }`)).toThrow(
      'c with the programs that it calls',
    )
  })

  test('is limited in bytes, tokens and exports', () => {
    expect(() => compileModule(`module m; ${' '.repeat(limits.moduleBytesMax)}`)).toThrow('moduleBytesMax')
    expect(() => compileModule(`module m; ${';'.repeat(limits.moduleTokensMax)}`)).toThrow('moduleTokensMax')
    const programs = Array.from({ length: limits.exportsMax + 1 }, (_, n) => `export program p${n}() {}`)
    expect(() => compileModule(`module m; ${programs.join('')}`)).toThrow('exportsMax')
  })

  test('predicts the keys that can be computed from the arguments', () => {
    expect(compile(transfer).knownKeys(new Map(Object.entries(PAYMENT)))).toEqual(['account/ann', 'account/ben'])
    const loop = compile('module m; export program f(ids: [int]) { for id in ids { k = $"a/{id}"; delete (get k); } }')
    expect(loop.knownKeys(new Map([['ids', [1n, 2n]]]))).toEqual(['a/1', 'a/2'])
  })
})

describe('calls', () => {
  test('have their own variables, and cannot change those of the caller', () => {
    const helper = 'program g(l: [int]) { n += 1; l += [n]; return l; }'
    expect(run(`f() { n = 9; l = []; l += [0]; return [g(l), g(l), l, n]; } ${helper}`).value).toEqual([
      [0n, 1n],
      [0n, 1n],
      [0n],
      9n,
    ])
  })

  test('prefer programs to built-in functions', () => {
    expect(run('f() { x = []; x = append(x, 1); return x; } program append(a: any, b: any) { return b; }').value).toBe(
      1n,
    )
  })

  test('abort the whole transaction', () => {
    const { status, value, writes } = run('f(): int { put "a" 1; return 1 + g(); } program g(): int { abort "no"; }')
    expect([status, value, writes.size]).toEqual(['aborted', 'no', 0])
  })

  const chain = (length: number, body: (call: string) => string) =>
    Array.from({ length }, (_, n) => `p${n}() { ${body(n + 1 < length ? `p${n + 1}()` : '1')} }`).join(' program ')

  test('share one cost budget', () => {
    expect(() => run(chain(limits.callDepthMax, (call) => `return ${call} + ${call} + ${call};`))).toThrow('costMax')
  })

  test('are limited in their total nesting', () => {
    const nested = (call: string) => `return ${'['.repeat(50)}${call}${']'.repeat(50)};`
    expect(() => run(chain(limits.callDepthMax, nested))).toThrow('callNestingMax')
  })

  test('check a repeated argument once, and again after it has changed', () => {
    const loop = (change: string) => `f() { l = range(2000); for i in l { g(l); ${change} } } program g(l: [int]) {}`
    expect(run(loop('')).status).toBe('committed')
    expect(() => run(loop('l[0] = i < 2 ? i : "a";'))).toThrow('l[0] must be int')
  })

  test.each(['g(m);', 'x = set(m, "a", 1);', 'x = merge(m, {a: 1});'])(
    '%s is charged for very long map keys',
    (statement) => {
      const m = new Map(Array.from({ length: 100 }, (_, n) => [`${'k'.repeat(16_400)}${100 + n}`, 1n]))
      expect(() => run(`f(m: any) { ${statement.repeat(10)} } program g(m: {[string]: float}) {}`, { m })).toThrow(
        'costMax',
      )
    },
  )

  test('are limited in depth', () => {
    expect(run(chain(limits.callDepthMax, (call) => `return ${call};`)).value).toBe(1n)
    expect(() => run(chain(limits.callDepthMax + 1, (call) => `return ${call};`))).toThrow('callDepthMax')
  })
})

describe('arguments', () => {
  const order = 'f(items: [{price: float, note: string?}]) { return items[0].price / 2; }'
  const item = (fields: Record<string, Value>) => ({ items: [new Map(Object.entries(fields))] })

  test('are converted from int to float', () => {
    expect(run(order, item({ price: 1n })).value).toBe(0.5)
  })

  test.each<[Record<string, Value>, string, string]>([
    [{}, 'missing_parameter', 'm.f: the argument items'],
    [{ items: [], other: 1n }, 'unknown_parameter', 'other'],
    [{ items: null }, 'type_error', 'items must be [{price: float, note: string?}], not null'],
    [item({}), 'type_error', 'items[0].price must be float, not null'],
    [item({ price: 1, admin: true }), 'type_error', 'items[0] has the unknown field "admin"'],
  ])('are checked before the program runs (%#)', (args, code, message) => {
    expect(() => run(order, args)).toThrow(failure(code, message))
    const program = compile(`module m; export program ${order}`)
    expect(() => program.checkArguments(new Map(Object.entries(args)))).toThrow(failure(code, message))
  })
})

test.each([
  ['f() { return "user/" + null; }', 'type_error', 'cannot add string and null'],
  ['f() { s += "a"; return s; }', 'type_error', 'cannot add null and string'],
  ['f() { put "u" {}.name; }', 'type_error', 'cannot put null'],
  ['f(end: string?) { delete scan "a/" to end; }', 'invalid_key', 'not null'],
  ['f(): int { g(); } program g() { return 1; }', 'type_error', 'the result must be int, not null'],
  ['f(): {[string]: int} { return {"a b": ""}; }', 'type_error', 'the result["a b"] must be int'],
  ['f() { g("1"); } program g(n: int) {}', 'type_error', 'the argument n must be int, not string'],
  ['f() { g(); } program g(n: int) {}', 'syntax_error', 'takes 1 argument'],
  ['f() { g(); } program g() { f(); }', 'syntax_error', 'f -> g -> f'],
  ['f() {} program f() {}', 'syntax_error', 'declared twice'],
  ['f(a: int, a: int) {}', 'syntax_error', 'declared twice'],
  ['f(a: int) { return $a; }', 'syntax_error', 'without $'],
])('%s fails with %s', (declarations, code, message) => {
  expect(() => run(declarations)).toThrow(failure(code, message))
})

test('null is not the empty string in a module, but a counter still needs no initial value', () => {
  const { value } = run('f() { return [null == "", [""] == [null], null in [""], get "n" + 1]; }')
  expect(value).toEqual([false, false, false, 1n])
})

test('the name of a program is found without parsing', () => {
  const named = [transfer, 'call bank.transfer', ' /* a */ call\nbank.transfer ; // b']
  for (const text of named) expect(programName(text)).toBe('bank.transfer')
  for (const text of [BANK, 'callbank.transfer', 'call.a = 1', 'call a.b; put "k" 1'])
    expect(programName(text)).toBeUndefined()
  expect(calledName(transfer)).toBeUndefined()
})

test('a doc comment after a field does not document the next field', () => {
  const [declared] = compileModule(
    'module m; type T = {\n  a: int, /// Of a.\n  b: int,\n  /// Of c.\n  c: int,\n};',
  ).types
  expect(declared?.type.kind === 'record' && declared.type.fields.map(({ doc }) => doc)).toEqual([
    undefined,
    undefined,
    'Of c.',
  ])
})
