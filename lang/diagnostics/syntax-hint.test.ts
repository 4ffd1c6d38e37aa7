import { expect, test } from 'vitest'
import { compile } from '../program.ts'
import { errorOf } from '../testing/errors.ts'

// In these tests, ^ marks the expected error position. test/conformance/messages.txt covers many more errors, with
// their full messages.

function expectError(marked: string, part: string): void {
  const { message, position } = errorOf(() => compile(marked.replace('^', '')))
  expect(message.split('\n')[0]).toContain(part)
  expect(position?.column).toBe(marked.indexOf('^') + 1)
}

test.each([
  ['^SELECT * FROM users;', '"SELECT" is not a statement; see docs/tour.md'],
  ['^set "k" 1;', '"set" is not a statement; see docs/tour.md'],
  ['^retrun get "a";', 'did you mean return?'],
  ['^export program f() { }', 'must begin with "module name;"'],
  ['x = 1; ^module m;', 'must be the first statement'],
  ['return counts.get^("a", 0);', 'values have no methods'],
  ['x = 1 ^index = 2;', 'the previous statement needs a semicolon'],
  ['while (true) ^{ }', 'only if, else and for take a block'],
  ['return 1 ^not in [1];', 'write !(x in list)'],
  ['return 1 in [1] ^in [true];', 'comparisons do not chain'],
  ['return $a ? $b ^? 1 : 2 : 3;', 'a conditional between ? and : needs parentheses'],
  ['return $a ? 1^;', 'a conditional is written condition ? a : b'],
  ['return 1 ^if $a else 2;', 'a conditional is written condition ? a : b'],
  ['u = {}; u^?.a = 1;', '?. cannot be used in the target of an assignment'],
  ['return $"a {^} b";', 'found "}"; write a value between the braces'],
  ['return $"{$price^:2}";', 'braces in a template contain one expression'],
  ['return $"{1} {1 + ^}";', 'expected an expression, found "}"'],
  ['return ^`a`;', 'a template is written $"text {value}"'],
  ['return [x for l in $a ^for x in l];', 'a comprehension has one for'],
  ['return scan "u/" ^where age > 1;', 'to filter, write [v for k, v in scan prefix if condition]'],
  ['put "a" 1 ttl 5 ^minutes;', 'a duration is written like 90s'],
  ['put ^key("a") -1;', 'write (key('],
])('%s', expectError)

test.each([
  [
    '^put "a" 1;',
    'expected a program, a type, a key, an index or a constant, found "put"; in a module, statements belong inside a program',
  ],
  ['program f(page: int) { x = page y ^= 1; }', 'the previous statement needs a semicolon'],
  ['^module n;', 'only one module'],
  ['export ^function f() { }', 'write program name(parameter: type)'],
  ['program f(n: ^number) { }', 'there is no type number; write int or float'],
  ['program f(n: ^boolean) { }', 'the types are string, int, float, bool'],
  ['program f(n: ^User) { }', 'the types are string, int, float, bool'],
  ['program f(): ^void { }', 'omit the result type'],
  ['program f(n: string^[]) { }', 'a list type is written [string]'],
  ['program f(): int ^| null { }', 'an optional type is written int?'],
  ['program f(name^?: string) { }', 'write name: type?'],
  ['program f(a: int, b^) { }', 'every parameter needs a type, as in b: string'],
  ['program f() ^-> int { }', 'a result type follows a colon'],
  ['program f(^$n: int) { }', 'parameters of a module have no $'],
  ['program f(^version: int) { }', 'which is a reserved word; choose another name'],
  ['program ^delete(n: int) { }', 'which is a reserved word; choose another name'],
  ['program f() { return 1; ^export program g() { }', 'a closing brace is missing'],
])('in a module: %s', (marked, part) => expectError(`module m; ${marked}`, part))
