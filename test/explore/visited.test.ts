import { describe, expect, it } from 'vitest'
import { hashOf } from './hash.ts'
import { Int32List, Visited } from './visited.ts'

describe('a set of visited states', () => {
  it('remembers every hash, even after growing', () => {
    const visited = new Visited()
    const hashes = Array.from({ length: 200_000 }, (_, n) => hashOf(`state ${n}`))
    expect(hashes.every(({ high, low }) => visited.add(high, low))).toBe(true)
    expect(hashes.some(({ high, low }) => visited.add(high, low))).toBe(false)
    expect(visited.size).toBe(hashes.length)
  })

  it('accepts the all-zero hash', () => {
    const visited = new Visited()
    expect(visited.add(0, 0)).toBe(true)
    expect(visited.add(0, 0)).toBe(false)
  })
})

describe('a list of integers', () => {
  it('returns what was pushed, across many chunks', () => {
    const numbers = new Int32List()
    for (let n = 0; n < 200_000; n += 1) numbers.push(n * 3)
    for (let n = 0; n < 200_000; n += 997) expect(numbers.at(n)).toBe(n * 3)
    numbers.clear()
    numbers.push(7)
    expect([numbers.length, numbers.at(0)]).toEqual([1, 7])
  })
})

describe('a hash', () => {
  it('differs in both halves for strings that differ in one character', () => {
    const one = hashOf('promised 1A')
    const other = hashOf('promised 1B')
    expect(one.high).not.toBe(other.high)
    expect(one.low).not.toBe(other.low)
  })
})
