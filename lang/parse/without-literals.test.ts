import { expect, it } from 'vitest'
import { withoutLiterals } from './without-literals.ts'

it.each([
  ['put "secret" -12;', 'put ? -?;'],
  ['  x = [1, 2.5,  "a\\"b"];\n\n\treturn x;  ', 'x = [?, ?, ?]; return x;'],
  ['put $key /* of Ann */ $value; // 1234', 'put $key $value;'],
  ['return {name: true, "a b": null};', 'return {name: true, ?: null};'],
  ['put"a""b";', 'put? ?;'],
  ['', ''],
  ['// nothing', ''],
])('%j is shown as %j', (text, shown) => {
  expect(withoutLiterals(text)).toBe(shown)
})

it('truncates to the maximum length after removing literals', () => {
  const text = `put "${'a'.repeat(50)}" 1; get b;`
  expect(withoutLiterals(text, 15)).toBe('put ? ?; get b;')
  expect(withoutLiterals(text, 14)).toBe('put ? ?; get b…')
  expect(withoutLiterals(text, 8)).toBe('put ? ?;…')
})

it('throws if the text cannot be tokenized', () => {
  expect(() => withoutLiterals('put "a')).toThrow()
})
