import { describe, expect, test } from 'vitest'
import { openLocal } from '../local.ts'
import { failure } from '../testing/connections.ts'
import { encodeProgram, mayWrite, program } from './program.ts'

describe('program', () => {
  test('values become parameters', () => {
    expect(program`put ${'to'} get ${'from'} + ${1};`).toEqual({
      text: 'put $p0 get $p1 + $p2;',
      parameters: { p0: 'to', p1: 'from', p2: 1 },
    })
  })

  test('a letter or digit right after a value does not become part of the parameter name', () => {
    expect(program`if ${true}1`.text).toBe('if $p0 1')
  })

  test('a template without values keeps its text unchanged', () => {
    expect(program`get "a";`).toEqual({ text: 'get "a";', parameters: {} })
  })

  test('a nested template is rejected, but a map with the same fields is a value', () => {
    const inner = program`put "a" ${1};`
    const rejected = expect.objectContaining({ code: 'invalid_argument', message: expect.stringContaining('value 2') })
    expect(() => program`if ${true} { ${inner} }`).toThrow(rejected)
    expect(() => program`if ${true} { ${[inner, inner]} }`).toThrow(rejected)
    expect(program`put "job" ${{ ...inner }};`.parameters).toEqual({ p0: inner })
  })

  test('parameter names must be identifiers', () => {
    expect(() => encodeProgram('', { 'a-b': 1 })).toThrow(expect.objectContaining({ code: 'invalid_argument' }))
    expect(() => encodeProgram('', { '1a': 1 })).toThrow('"1a"')
    expect(encodeProgram('', { _a1: 1 }).parameters[0]?.name).toBe('_a1')
  })

  test('program text with a lone surrogate is rejected', () => {
    expect(() => encodeProgram('put "\ud800" 1;')).toThrow('the program is a string with a lone surrogate')
  })

  test.each([
    'put "a" 1;',
    'delete "a";',
    ' \n\tput"a"1;',
    'x = 1;put x x;',
    'if true{put "a" 1;}',
    'if true {}delete "a";',
    '/**/put "a" 1;',
    'put$"a{1}"1;',
    'module m;export program f(){g();}program g(){delete key("a");}',
    '// a\nput "a" 1;',
  ])('a program with a put or delete statement may write: %j', (text) => {
    expect(mayWrite(text)).toBe(true)
  })

  test.each(['', 'get "a";', 'get "input";', 'get "jobs/delete";', 'get "put";', 'get $put;', 'x = $input.put;'])(
    'a program without a put or delete statement is read-only: %j',
    (text) => {
      expect(mayWrite(text)).toBe(false)
    },
  )
})

test('a call to a stored program may write', () => {
  expect(mayWrite('/* any program */ call bank.balance;')).toBe(true)
  expect(mayWrite('call = 1;')).toBe(false)
})

test('a template value works inside the braces of an interpolated string, but is an error outside them', async () => {
  await using db = await openLocal()
  expect((await db.run(program`return $"user/{${7}}";`)).value).toBe('user/7')
  for (const wrong of [program`return $"{str("a")}/${7}";`, program`return 'user/${7}';`]) {
    expect((await failure(db.run(wrong))).message).toContain('inside a string')
  }
})

test('the error for a parameter inside a string suggests a working alternative', async () => {
  await using db = await openLocal()
  await db.put('user/7', 'ann')
  expect((await failure(db.run(program`return get "user/${'7'}";`))).message).toBe(
    `$p0, value 1 of the template, is inside a string, where it is only text; write ("…" + \${value})`,
  )
  expect((await db.run(program`return get ("user/" + ${'7'});`)).value).toBe('ann')
  const named = await failure(db.run('return get "user/$id";', { id: '7' }))
  expect(named).toMatchObject({
    code: 'unknown_parameter',
    message: expect.stringMatching(/string.* write \("…" \+ \$id\)$/),
  })
  expect((await failure(db.run('return 1; // $id', { id: 1 }))).message).toContain('names no parameter $id')
})

test('the error for a string passed as a number says that it is a string', async () => {
  await using db = await openLocal()
  const scanning = db.scan('', { limit: '2' as never }).next()
  expect((await failure(scanning)).message).toBe('limit is the string "2"; it must be a non-negative integer')
  expect((await failure(db.put('k', 1, { ttlMs: '2' as never }))).message).toContain('ttlMs is the string "2"')
})
