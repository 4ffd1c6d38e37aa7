import { describe, expect, test } from 'vitest'
import { LanguageError, type ParseJob, type Program, ProgramCache, parseShape } from './index.ts'
import { limits } from './limits.ts'
import { errorOf } from './testing/errors.ts'
import { differentStatements } from './testing/large.ts'
import { Memory } from './testing/memory.ts'

const text = (name: string): string => `put "${name}" "x";`

/** Returns a program large enough that the cache hands it off to another thread for parsing. */
const large = (value: string): string => `${differentStatements(100)}put "k" "${value}";`

function jobOf(prepared: Program | ParseJob): ParseJob {
  if ('run' in prepared) throw new Error('expected a parse job, but the program was parsed inline')
  return prepared
}

function written(program: Program): unknown {
  return [...program.run(new Memory(), new Map()).writes]
}

describe('a shape', () => {
  test('is parsed once for all programs that share it', () => {
    const cache = new ProgramCache(2 ** 20)
    expect(written(cache.compile(text('a')))).toEqual([['a', { value: 'x', version: 0 }]])
    expect(written(cache.compile('put   "b" /* other */ "y";'))).toEqual([['b', { value: 'y', version: 0 }]])
    expect(cache.stats).toMatchObject({ textHits: 0, shapeHits: 1, misses: 1, shapes: 1 })
  })

  test('retains neither the values of literals nor their errors', () => {
    const cache = new ProgramCache(2 ** 20)
    expect(() => cache.compile('put "" 1;')).toThrow('a key must not be empty (line 1, column 5)')
    expect(written(cache.compile('put "a" 2;'))).toEqual([['a', { value: 2n, version: 0 }]])
    expect(() => cache.compile('\nput "" 1;')).toThrow('a key must not be empty (line 2, column 5)')
    expect(cache.stats).toMatchObject({ shapeHits: 2, misses: 1 })
  })

  test('depends on the types of its literals', () => {
    const cache = new ProgramCache(2 ** 20)
    for (const value of ['1', '1.0', '"1"', 'null', '-1', '$p']) cache.compile(`put "a" ${value};`)
    expect(cache.stats).toMatchObject({ shapeHits: 0, misses: 6 })
  })
})

describe('a program text', () => {
  test('skips the scanner from its third use onward', () => {
    const cache = new ProgramCache(2 ** 20)
    cache.compile(text('a'))
    const second = cache.compile(text('a'))
    expect(cache.compile(text('a'))).toBe(second)
    expect(cache.stats).toMatchObject({ textHits: 1, shapeHits: 1, misses: 1 })
  })

  test('is not cached if it fails to compile', () => {
    const cache = new ProgramCache(2 ** 20)
    for (let attempt = 0; attempt < 2; attempt++) expect(() => cache.compile('put')).toThrow(LanguageError)
    expect(cache.stats).toMatchObject({ textHits: 0, shapes: 0 })
  })
})

describe('an invalid shape', () => {
  const wrong = (value: string) => `${large('x')} put "a" "${value}" +;`

  test('is cached with its error, which is reported for every program that shares it', () => {
    const cache = new ProgramCache(2 ** 20)
    const job = jobOf(cache.prepare(wrong('one')))
    const outcome = parseShape(job)
    expect(() => cache.finish(wrong('one'), job, outcome)).toThrow(LanguageError)
    const column = wrong('').indexOf('+;') + 2
    for (const value of ['one', '', 'another']) {
      const position = { line: 1, column: column + value.length }
      expect(errorOf(() => cache.prepare(wrong(value)))).toMatchObject({ code: 'syntax_error', position })
    }
    expect(cache.stats).toMatchObject({ misses: 1, shapeHits: 3, shapes: 0 })
  })

  test('is also cached after a name error in a program that was parsed inline', () => {
    const cache = new ProgramCache(2 ** 20)
    for (const name of ['1', '2', '3']) {
      expect(() => cache.compile(`put "${name}" nobody;`)).toThrow('"nobody" is never assigned')
    }
    expect(cache.stats).toMatchObject({ misses: 1, shapeHits: 2, shapes: 0 })
  })

  test('keeps the details of an exceeded limit', () => {
    const cache = new ProgramCache(2 ** 24)
    const keys = Array.from({ length: limits.declaredKeysMax + 1 }, (_, n) => `key k${n}("k${n}"): int;`).join('')
    for (let attempt = 0; attempt < 2; attempt++) {
      const error = errorOf(() => cache.compile(`module m; ${keys} export program f() {}`))
      expect(error).toMatchObject({ limit: { name: 'declaredKeysMax' } })
    }
    expect(cache.stats.misses).toBe(1)
  })

  test('does not block a module that other strings make valid', () => {
    const cache = new ProgramCache(2 ** 20)
    const union = (second: string) => `module m; export program f(x: "a" | "${second}") { ${large('y')} }`
    expect(() => cache.compile(union('a'))).toThrow('declared twice')
    const job = jobOf(cache.prepare(union('b')))
    expect(cache.finish(union('b'), job, parseShape(job)).name).toBe('m.f')
    expect(() => cache.prepare(union('a'))).toThrow('declared twice')
  })

  test('uses only a small share of the cache and never evicts valid programs', () => {
    const bytesMax = 32_000
    const cache = new ProgramCache(bytesMax)
    cache.compile(text('a'))
    const { bytes } = cache.stats
    // Generate enough distinct syntax errors to exceed the capacity of the whole cache.
    for (let number = 0; number < 100; number++) expect(() => cache.compile(`n${number} = ;`)).toThrow(LanguageError)
    expect(cache.stats.bytes - bytes).toBeGreaterThan(0)
    expect(cache.stats.bytes - bytes).toBeLessThanOrEqual(0.05 * bytesMax)
    const { misses } = cache.stats
    cache.compile(text('b'))
    expect(cache.stats).toMatchObject({ misses, shapes: 1 })
  })
})

describe('the cache', () => {
  test('evicts the least recently used entries', () => {
    const cache = new ProgramCache(32_000)
    for (let number = 0; number < 40; number++) {
      cache.compile(`${'n'.repeat(number + 1)} = 1;`)
      cache.compile(`first = ${number};`)
    }
    const { misses } = cache.stats
    expect(misses).toBe(41)
    cache.compile('first = 99;')
    expect(cache.stats.misses).toBe(misses)
    cache.compile('n = 2;')
    expect(cache.stats.misses).toBe(misses + 1)
    expect(cache.stats.bytes).toBeLessThanOrEqual(32_000)
  })

  test('compiles a program that exceeds its capacity without storing it', () => {
    const cache = new ProgramCache(0)
    for (let time = 0; time < 3; time++) expect(written(cache.compile(text('a')))).toHaveLength(1)
    expect(cache.stats).toMatchObject({ misses: 3, shapes: 0, bytes: 0 })
  })
})

describe('a large new shape', () => {
  test('becomes a job for another thread, and the result is compiled and cached', () => {
    const cache = new ProgramCache(2 ** 20)
    const job = jobOf(cache.prepare(large('one')))
    // The job must be cloneable, to be posted to another thread.
    const outcome = structuredClone(parseShape(structuredClone(job)))
    expect(written(cache.finish(large('one'), job, outcome))).toEqual([['k', { value: 'one', version: 0 }]])
    expect(written(cache.finish(large('two'), job, outcome))).toEqual([['k', { value: 'two', version: 0 }]])
    expect(cache.prepare(large('three'))).toHaveProperty('run')
    expect(cache.stats).toMatchObject({ misses: 1, shapeHits: 2 })
  })

  test('has its syntax errors reported at their position in the original text', () => {
    const cache = new ProgramCache(2 ** 20)
    const wrong = `${large('one')}\n  put;`
    const job = jobOf(cache.prepare(wrong))
    const outcome = parseShape(job)
    expect(() => cache.finish(wrong, job, outcome)).toThrow(
      expect.objectContaining({ position: { line: 2, column: 6 } }),
    )
  })

  test('cannot be used for a program with a different shape', () => {
    const cache = new ProgramCache(2 ** 20)
    const job = jobOf(cache.prepare(large('one')))
    expect(() => cache.finish(text('a'), job, parseShape(job))).toThrow('belongs to a different shape')
  })

  test('is parsed inline if it repeats a few statements, because each is parsed once', () => {
    const entries = Array.from({ length: 1_000 }, (_, index) => [`k${index}`, `v${index}`] as const)
    const program = new ProgramCache(2 ** 20).prepare(entries.map(([k, v]) => `put "${k}" "${v}";`).join('\n'))
    if (!('run' in program)) throw new Error('expected the program to be parsed inline')
    expect(written(program)).toEqual(entries.map(([key, value]) => [key, { value, version: 0 }]))
  })

  test('becomes a job if it has too many statements, even repeated ones', () => {
    expect(jobOf(new ProgramCache(2 ** 20).prepare('put "a" 1; '.repeat(1_250)))).toMatchObject({ type: 'parse' })
  })

  test('becomes a job if it repeats a few statements but one is invalid', () => {
    const wrong = `${'put "a" 1; '.repeat(900)} put "a";`
    expect(jobOf(new ProgramCache(2 ** 20).prepare(wrong))).toMatchObject({ type: 'parse' })
  })

  test('is parsed inline up to about 150 tokens if it is valid, and up to 50 otherwise', () => {
    const prepare = (items: number, end: string) => new ProgramCache(0).prepare(`x = [${'1,'.repeat(items)}${end}`)
    expect(prepare(70, '];')).toHaveProperty('run')
    expect(prepare(71, '];')).toHaveProperty('shape')
    expect(() => prepare(23, ';')).toThrow(LanguageError)
    expect(prepare(24, ';')).toHaveProperty('shape')
  })

  test('is parsed inline by compile()', () => {
    expect(written(new ProgramCache(2 ** 20).compile(large('one')))).toHaveLength(1)
  })
})

test('a program with few tokens but a very long name is parsed on another thread', () => {
  expect(new ProgramCache(2 ** 20).prepare(`${'a'.repeat(60_000)} 1;`)).toMatchObject({ type: 'parse' })
})
