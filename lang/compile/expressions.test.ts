import { expect, test } from 'vitest'
import { compile, limits, type Value } from '../index.ts'
import { Memory } from '../testing/memory.ts'

function users(): Memory {
  const store = new Memory()
  store.run('put "user/ann" {name: "Ann", age: 30}; put "user/ben" {name: "Ben", age: 12};')
  return store
}

test.each<[string, Value]>([
  ['return [u.name for k, u in scan "user/" if u.age >= 18]', ['Ann']],
  [
    'x = [1, 2]; return [[x * 2 for x in x], x]',
    [
      [2n, 4n],
      [1n, 2n],
    ],
  ],
  ['return [[x + y for y in ["c"]] for x in {b: 1, a: 2}]', [['ac'], ['bc']]],
  ['return false ? 1 / 0 : null ?? true ? 2 : 1 / 0', 2n],
  ['return [get "nobody"?.a.b[1 / 0], get "user/ann"?.name, [5]?.[0]]', [null, 'Ann', 5n]],
  ['return [1 + 1 in [2], "b" in {a: 1}, "el" in "hello"]', [true, false, true]],
  [`n = 2; return $"{{{n}}} { {a: $'{n / 4.0}'}.a }\\n"`, '{2} 0.5\n'],
  [`return ['"', '\\'', '\\\\', $'{{}}']`, ['"', "'", '\\', '{}']],
  ['id = "ann"; return get $"user/{id}".age', 30n],
  ['n = 0; for i in range(4) { if i == 2 { continue; } n += i; } return n', 4n],
  ['return; abort 1', null],
  ['put key("a/b", 7) 1; return scan keyPrefix("a/b")', [['a%2Fb/00000000000000000007', 1n]]],
  ['key = "k"; put key(3) -1; return get "k"', 2n],
  [
    'module = 1; export = 2; program = 3; continue = 4; call = 5; return module + export + program + continue + call',
    15n,
  ],
  ['return [type(x) for x in [null, 1, 1.0, get "user/ann"]]', ['null', 'int', 'float', 'map']],
  [
    'return [round(1.005, 2), round(-2.5, 0), round(0.005, 2), round(-0.0004, 2), round(7, 2)]',
    [1.01, -3, 0.01, 0, 7n],
  ],
  ['return unique([1, 1.0, "1", null, "", ["a"], ["a"]])', [1n, '1', null, '', ['a']]],
  ['return sha256("abc")', 'ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad'],
])('%s', (text, value) => {
  expect(users().run(text).value).toEqual(value)
})

test.each([
  ['l = [x for x in [1]]; return x', 'unknown_name'],
  ['return 1 ? 2 : 3', 'type_error'],
  ['return $"{null}"', 'type_error'],
  ['return $"a}"', 'syntax_error'],
  ['return $"{1"', 'syntax_error'],
  ['u = {}; u?.a = 1', 'syntax_error'],
  ['continue', 'syntax_error'],
  ['l = []; append(l, 1)', 'syntax_error'],
  ['return key("user", null)', 'invalid_key'],
])('%s fails with %s', (text, code) => {
  expect(() => users().run(text)).toThrow(expect.objectContaining({ code }))
})

test('templates count towards the nesting limit', () => {
  const nested = (levels: number) => `return ${'$"{'.repeat(levels)}1${'}"'.repeat(levels)}`
  expect(new Memory().run(nested(limits.nestingMax)).value).toBe('1')
  expect(() => compile(nested(limits.nestingMax + 1))).toThrow('nestingMax')
})

test.each<[string, Value, Value, string]>([
  ['k = "account/" + $x + "/balance"; put k 1', null, 'ann', 'part of this key is null'],
  ['return scan ("user/" + $x)', null, '', 'part of this key is null'],
  ['return get "code/nobody" == $x', '', '1234', 'counts as equal'],
  ['delete scan "user/" to $x', null, 'b', 'bound is null'],
  ['return scan "user/" after $x', 'ann', 'user/ann', 'whole key'],
  ['return sort(scan "user/", $x)', 'nmae', 'name', 'no element has the field'],
])('%s warns for %j, but not for %j', (text, mistaken, intended, message) => {
  expect(users().run(text, { x: mistaken }).notes).toMatchObject([{ message: expect.stringContaining(message) }])
  expect(users().run(text, { x: intended }).notes).toBeUndefined()
})

test('does not warn about appending to a missing value or testing for an empty one', () => {
  expect(
    users().run('if get ("log/" + $x) == "" { put ("log/" + $x) get "log" + $x }', { x: 'a' }).notes,
  ).toBeUndefined()
})
