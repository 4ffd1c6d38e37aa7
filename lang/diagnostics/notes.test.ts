import { describe, expect, test } from 'vitest'
import { ProgramCache } from '../cache.ts'
import { compile } from '../program.ts'

const notesOn = (text: string) => compile(text).notes.map(({ message }) => message.replace(/ \(line .*\)$/, ''))

describe('a likely mistake gets a warning', () => {
  test.each([
    ['return get "user/" + $id;', 'this reads the key "user/" and adds $id to its value; write get ("user/" + $id)'],
    ['users = "user/"; return expires users + $id;', 'write expires (users + $id)'],
    ['put "n" get "n" ?? 0 + 1;', '?? is applied after +, as in get "n" ?? (0 + ...); write (get "n" ?? 0) + ...'],
    ['put "l" get "l" ?? [] + [$x];', 'write (get "l" ?? []) + ...'],
    ['if get "n" ?? 0 > $most { abort "no"; }', 'write (get "n" ?? 0) > ...'],
    ['return get "flag" ?? false || $all;', 'write (get "flag" ?? false) || ...'],
    // biome-ignore lint/suspicious/noTemplateCurlyInString: the text of a program.
    ['return get "cart/${user}";', 'write $"cart/{$user}"'],
    ['user = $u; put "cart/{user}/n" 1;', 'write $"cart/{user}/n"'],
    // biome-ignore lint/suspicious/noTemplateCurlyInString: the text of a program.
    ['n = 5; return "total: ${n}";', 'only templates insert values; write $"total: {n}"'],
    ['return scan "order/$day" limit len($day);', 'write $"order/{$day}"'],
    ['if revision "a" == null { put "a" 1; }', 'this is always false: a number never equals null; an absent key has'],
    [
      'if scan "a/" != null { put "a" 1; }',
      'this is always true: a list never equals null; write len(scan prefix) == 0',
    ],
    ['return len($x) == "3";', 'this is always false: a number never equals a string'],
    ['c = get "c"; if !(c ?? false) { abort "no"; } return c.percent;', 'c is used as a map or list; write c == null'],
    ['s = get "s"; return s == "new" || "open";', '|| takes conditions, not a string; write || s == "open"'],
    ['put "lock" $me ttl 3600;', 'a duration without a unit is in milliseconds; write 3600s'],
    ['put "until" now() + 60 * 60 * 24;', 'write 86400s'],
    ['return now() - get "seen" > 86400;', 'write 86400s'],
    ['return scan "user:*";', 'not a pattern; remove the *'],
    ['return scan "sale/" from ("sale/" + $day);', 'take what comes after the prefix; leave out "sale/" here'],
    ['return $price * (90 / 100);', 'ints are rounded towards zero, so this is 0; write 90.0 / 100'],
    ['return 1; put "a" 1;', 'this never runs, because it comes after return'],
    ['n = get "n"; n = n + 1;', 'n is a copy; add put "n" n after it'],
    ['cart = get "cart"; cart.items.tea += 1;', 'add put "cart" cart after it'],
    ['return $n // 2', '// begins a comment; write / to divide'],
    ['n = 0; for x in $list { n = n + x; }', 'n is not used afterwards'],
  ])('%s', (text, expected) => {
    expect(notesOn(text)).toEqual([expect.stringContaining(expected)])
  })
})

test.each([
  'return get "n" + 1;',
  'return get "greeting" + $name;',
  'return get ("user/" + $id);',
  'return get "ttl" ?? 24 * 60 * 60 * 1000;',
  'return get "name" ?? "user " + $id;',
  'return get "a" == null;',
  'return lower($x) == null;',
  'flag = get "f"; if flag ?? false { return 1; }',
  'return get "a{1}$";',
  // biome-ignore lint/suspicious/noTemplateCurlyInString: the text of a program.
  'put "template" "Hello ${name}";',
  'put "a" 1 ttl 5000; put "b" 1 ttl 36000; put "c" 1 ttl 7 * 24 * 60 * 60 * 1000;',
  'return now() + 3000;',
  'return scan "*";',
  'return [100 / 5, 7.0 / 2, $n / 2];',
  'return 1; get "a";',
  'x = 1; // 2\nreturn [x, "a//2"]',
  'return $n // 2 apples',
  'put "a" 1 ttl 24h; put "b" 1 ttl 7d',
  'cart = get "cart"; cart.tea = 1; put "cart" cart',
  'n = get "n"; n = n + 1; return n;',
  'for x in $list { x = x + 1; put "a" x; }',
])('code that may be intentional gets no warning: %s', (text) => {
  expect(notesOn(text)).toEqual([])
})

test('warnings are in source order and include their positions', () => {
  const { notes } = compile('put "a" 1 ttl 3600;\nreturn get "b/" + "é";')
  expect(notes.map(({ position }) => position)).toEqual([
    { line: 1, column: 15 },
    { line: 2, column: 8 },
  ])
  expect(notes[1]?.message).toMatch(/ \(line 2, column 8\)$/)
})

test('programs that share a shape get warnings based on their own literals', () => {
  const cache = new ProgramCache(1024 * 1024)
  const count = (key: string) => cache.compile(`return get "${key}" + $x;`).notes.length
  expect([count('a/'), count('a'), count('b/'), count('a/')]).toEqual([1, 0, 1, 1])
  expect(cache.stats.misses).toBe(1)
})
