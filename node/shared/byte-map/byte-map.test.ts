import { describe, expect, it } from 'vitest'
import { Random } from '../../../test/support/random.ts'
import { rounds, SEED } from '../../../test/support/rounds.ts'
import { Arena } from './arena.ts'
import { BlockBuilder, KEY_BYTES_MAX, type Splice, seek, setValue, split, withItem, withoutItem } from './block.ts'
import { BlockDirectory, FIRST } from './block-directory.ts'
import { ByteMap } from './byte-map.ts'

const bytes = (text: string) => Buffer.from(text)

function itemsWith(...keys: readonly string[]): Buffer {
  const builder = new BlockBuilder()
  for (const [index, key] of keys.entries()) builder.add(bytes(key), index)
  return builder.current.items
}

it('maps that share an arena behave like sorted maps, and are consistent after every change', () => {
  const random = new Random(SEED)
  const arena = new Arena()
  const subjects = [0, 1].map(() => ({ map: new ByteMap(arena), model: new Map<string, number>() }))
  let blocksMax = 0
  for (let round = 0; round < rounds(200, 30); round += 1) {
    const { map, model } = random.pick(subjects)
    const first = random.below(300)
    const isClearing = random.chance(0.3)
    for (let step = 0; step < 100; step += 1) {
      const n = isClearing ? first + step : random.below(400)
      const key = String(n)
        .padStart(3, '0')
        .padEnd(3 + ((n * n) % 250), '.')
      const value = isClearing ? undefined : random.below(2 ** 32)
      expect(map.set(bytes(key), value)).toBe(model.get(key))
      if (value === undefined) model.delete(key)
      else model.set(key, value)
      const ids = subjects.flatMap((subject) => subject.map.verify())
      arena.verify(ids)
      blocksMax = Math.max(blocksMax, ids.length)
    }
    const sorted = [...model].sort(([a], [b]) => (a < b ? -1 : 1))
    expect(Array.from(map.items(), ({ key, value }) => [String(key), value])).toEqual(sorted)
  }
  expect(blocksMax).toBeGreaterThan(30)
})

it('rejects an overlong key, and stays intact', () => {
  const map = new ByteMap()
  const longest = Buffer.alloc(KEY_BYTES_MAX, 1)
  map.set(longest, 1)
  expect(() => map.set(Buffer.alloc(KEY_BYTES_MAX + 1, 1), 2)).toThrow(RangeError)
  map.verify()
  expect([...map.items()]).toEqual([{ key: longest, value: 1 }])
})

it.each([-1, 0.5, 2 ** 32, Number.NaN])('asserts that a value is not %d', (value) => {
  expect(() => new ByteMap().set(bytes('a'), value)).toThrow('assertion failed: a value is an unsigned 32-bit integer')
})

describe('the arena', () => {
  function filled() {
    const arena = new Arena()
    const ids = ['a', 'b', 'c'].map((low) => arena.add(bytes(low), bytes(`items of ${low}`)))
    /** Overwrites the id in the 10-byte header, which precedes the lower bound. */
    const garble = (id: number, wrongId: number) => {
      const low = arena.low(id)
      Buffer.from(low.buffer).writeUInt32LE(wrongId, low.byteOffset - 10)
    }
    return { arena, ids, garble }
  }

  // The last block's header stays in its slot, whereas the first block's slot is taken over.
  it.each([0, 2])('asserts that block %i is not used after its removal, and keeps the others', (id) => {
    const { arena, ids } = filled()
    arena.remove(id)
    const message = `assertion failed: a block is in the arena; {"id":${id},"address":-1}`
    expect(() => arena.remove(id)).toThrow(message)
    expect(() => arena.splice(id, 0, 0, 1)).toThrow(message)
    expect(() => arena.items(id)).toThrow(message)
    arena.verify(ids.filter((other) => other !== id))
  })

  it('asserts that a changed slot has the expected id', () => {
    const { arena } = filled()
    const message = `a slot's header contains the id of its block; {"id":7,"address":0,"found":0}`
    expect(() => arena.remove(7)).toThrow(message)
    expect(() => arena.splice(7, 0, 0, 1)).toThrow(message)
  })

  it('asserts that a moved slot has the expected id', () => {
    const { arena, garble } = filled()
    garble(2, 1)
    expect(() => arena.remove(0)).toThrow(`a shelf's last slot contains a current block; {"id":1,"address":1,"last":2}`)
  })

  it.each([
    [-1, 0, 0],
    [2, 1, 0],
    [0, 11, 0],
    [0, 0, -1],
  ])('asserts that no splice from %i to %i inserts %i bytes', (start, end, size) => {
    expect(() => filled().arena.splice(0, start, end, size)).toThrow('a splice lies within its block')
  })

  it('fails verification if a block has no owner, two owners, or a wrong header', () => {
    const { arena, garble } = filled()
    expect(() => arena.verify([0, 1])).toThrow('every slot in use has an owner')
    expect(() => arena.verify([0, 1, 2, 2])).toThrow('a block has a slot to itself')
    garble(1, 2)
    expect(() => arena.verify([0, 1, 2])).toThrow("a slot's header contains the id of its block")
  })
})

describe('a directory', () => {
  function filled() {
    const arena = new Arena()
    const directory = new BlockDirectory(arena)
    const insert = (position: number, low: string) => directory.insertAfter(position, arena.add(bytes(low), bytes('')))
    insert(FIRST, 'c')
    insert(1, 'f')
    return { arena, directory, insert }
  }

  it.each(['b', 'c', 'f', 'g'])('asserts that the bound %s is not inserted between c and f', (low) => {
    const { directory, insert } = filled()
    expect(() => insert(1, low)).toThrow('an inserted bound lies between its neighbours; {"position":1,')
    expect(directory.verify()).toEqual([0, 1, 2])
  })

  it.each([-1, 3, 256])('asserts that the position %i is not used', (position) => {
    const { directory, insert } = filled()
    const message = `a position is within its page; {"position":${position},"pages":1`
    expect(() => directory.idAt(position)).toThrow(message)
    expect(() => directory.after(position)).toThrow(message)
    expect(() => directory.remove(position)).toThrow(message)
    expect(() => insert(position, 'z')).toThrow(message)
  })

  it('asserts that its first block stays', () => {
    expect(() => filled().directory.remove(FIRST)).toThrow('the first block is never removed')
  })

  it.each([
    ['d', 'a head matches its bound'],
    ['c', 'bounds ascend'],
  ])('fails verification if the last bound is overwritten with %s', (low, message) => {
    const { arena, directory } = filled()
    arena.low(2).write(low)
    expect(() => directory.verify()).toThrow(message)
  })
})

describe('a block', () => {
  const splice: Splice = () => expect.unreachable()

  it('asserts that a changed item is at its place', () => {
    for (const key of ['a', 'ab', 'c']) {
      const stale = seek(itemsWith('0', 'ab', 'c'), bytes(key))
      const items = itemsWith('ab', 'c')
      expect(() => setValue(items, stale, 1)).toThrow('an item is at its place')
      expect(() => withoutItem(items, stale, bytes(key), splice)).toThrow('an item is at its place')
    }
  })

  it.each(['b', 'c'])('asserts that the key %s is not inserted before b', (key) => {
    const items = itemsWith('b')
    expect(() => withItem(items, seek(items, bytes('a')), bytes(key), 0, splice)).toThrow('before a greater one')
  })

  it.each([0, 1])('asserts that it is not split at offset %i', (offset) => {
    expect(() => split(itemsWith(...'abcdefghijklmnop'), offset)).toThrow('a block is split between two items')
  })

  it.each([
    ['a block is well-formed', itemsWith('a', 'b').subarray(0, -1)],
    ['a block ends before the next one', itemsWith('a', 'n')],
  ])('fails verification unless %s', (message, items) => {
    const map = new ByteMap()
    map.load({ low: bytes('a'), items })
    map.load({ low: bytes('m'), items: itemsWith('m') })
    expect(() => map.verify()).toThrow(message)
  })
})
