import { describe, expect, test } from 'vitest'
import { errorOf } from '../testing/errors.ts'
import { Memory } from '../testing/memory.ts'

describe('a key with an owner', () => {
  const store = () => {
    const memory = new Memory()
    memory.run('put "session" 1 ttl 10s; put "a" 1 ttl "session"; put "b" 2 ttl "session"; put "c" 3;')
    return memory
  }
  const keys = (memory: Memory) => [...memory.scan('', '')].map(([key]) => key)

  test('is deleted with its owner', () => {
    for (const text of ['delete "session";', 'put "session" null;', 'delete scan "s";']) {
      const memory = store()
      memory.run(text)
      expect(keys(memory), text).toEqual(['c'])
    }
  })

  test("is listed in pages that reflect the program's own puts and deletes", () => {
    const page = (args: string) =>
      store().run(`put "aa" 1 ttl "session"; put "d" 1 ttl "session"; delete "a"; return owned("session", ${args});`)
    expect(page('null, 2').value).toEqual(['aa', 'b'])
    expect(page('"aa", 1').value).toEqual(['b'])
    expect(page('"b"').value).toEqual(['d'])
    expect(page('"", 0').value).toEqual([])
    expect(errorOf(() => page('"", -1')).code).toBe('invalid_argument')
    expect(errorOf(() => page('1')).code).toBe('invalid_argument')
  })

  test('is deleted with its owner even if the same program created it', () => {
    const memory = store()
    memory.run('put "d" 4 ttl "session"; put "a" 2; delete "session";')
    expect(keys(memory)).toEqual(['a', 'c'])
  })

  test('is no longer owned after it is deleted', () => {
    const memory = store()
    const text = 'put "o" 1; put "d" 4 ttl "o"; delete "d"; none = owned("o"); put "o" 1 ttl "session"; return none;'
    expect(memory.run(text).value).toEqual([])
  })

  test('reveals its owner only to a program that may read the owner', () => {
    const ownerFor = (readable: readonly string[]) => {
      const guard = { mayRead: (key: string) => readable.includes(key), mayScan: () => false, mayWrite: () => false }
      return store().run('return entry("a").owner;', {}, { guard }).value
    }
    expect(ownerFor(['a', 'session'])).toBe('session')
    expect(ownerFor(['a'])).toBe('\0')
  })

  test('is not visited once the program exceeds its cost limit', () => {
    let seen = 0
    const memory = store()
    const view = {
      revision: 1,
      get: () => ({ value: 1n, version: 0, revision: 1, owner: 'session' }),
      scan: () => [],
      *owned() {
        for (; seen < 100_000; seen += 1) yield `key ${seen}`
      },
    }
    for (const text of ['delete "session";', 'return owned("session");']) {
      seen = 0
      expect(errorOf(() => memory.run(text, {}, {}, view)).code).toBe('limit_exceeded')
      expect(seen).toBeLessThan(5_000)
    }
  })

  test('survives renewal of its owner, and keeps its owner with ttl keep', () => {
    const memory = store()
    memory.run('put "session" 1 ttl 20s; put "a" 2 ttl keep;')
    expect(memory.run('return entry("a").owner;').value).toBe('session')
    memory.run('put "a" 3;')
    expect(memory.run('return entry("a").owner;').value).toBe(null)
  })

  test.each([
    ['put "x" 1 ttl "absent";', 'there is no key "absent" that could own "x"'],
    ['put "x" 1 ttl "24h";', 'write ttl 24h, without quotes'],
    ['put "x" 1 ttl "a";', '"a" cannot own "x": it has an owner itself'],
    ['put "c" 1 ttl "c";', '"c" cannot own itself'],
    ['put "session" 1 ttl "c";', '"session" owns keys, so it cannot be owned'],
  ])('cannot be created by %s', (text, message) => {
    const error = errorOf(() => store().run(text))
    expect(error.code).toBe('invalid_argument')
    expect(error.message).toContain(message)
  })
})

test("entry() returns a key's value and metadata", () => {
  const memory = new Memory()
  memory.run('put "k" "v" ttl 5;', {}, { nowMs: 1_000 })
  expect(Object.fromEntries(memory.run('return entry("k");').value as Iterable<readonly [string, unknown]>)).toEqual({
    created: 1n,
    expires: 1_005n,
    revision: 1n,
    value: 'v',
    version: 0n,
  })
  memory.run('put "other" 1;')
  expect(memory.run('put "k" 2; put "k" 3; e = entry("k"); return [e.created, e.revision, e.version];').value).toEqual([
    1n,
    3n,
    2n,
  ])
  expect(memory.run('return entry("absent");').value).toBe(null)
  expect(errorOf(() => memory.run('return entry("");')).code).toBe('invalid_key')
})

test('delete scan deletes the whole range, even if it has more entries than a scan may return', () => {
  const memory = new Memory()
  for (let part = 0; part < 5; part += 1) {
    memory.run('for n in range(2000) { put ("k/" + str($part) + "/" + str(n)) n; } put "other" 1;', {
      part: BigInt(part),
    })
  }
  memory.run('delete scan "k/" from "0/" to "1/" limit 10;')
  memory.run('delete scan "absent/" limit 5000;')
  memory.run('put "k/x" 1; delete scan "k/" from "1"; put "k/y" 1;')
  expect([...memory.scan('', '')]).toHaveLength(1_992)
})
