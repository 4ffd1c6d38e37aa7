import { expect, test } from 'vitest'
import { Random } from '../../test/support/random.ts'
import { containsAny, mergeRanges } from '../shared/read-set.ts'
import { ReadIndex } from './read-index.ts'

test('the index and the search of a single read set agree with a linear search', () => {
  const random = new Random(1)
  const some = <T>(make: () => T) => Array.from({ length: random.below(4) }, make)
  const text = () => some(() => random.pick(['\0', 'a', 'b', '\uffff', '😀'])).join('')
  const isLess = (a: string, b: string) => Buffer.compare(Buffer.from(a), Buffer.from(b)) < 0
  const create = (id: number) => {
    const keys = [...new Set(some(text))]
    const ranges = some(() => ({ from: text(), to: text() }))
    const has = (key: string) =>
      keys.includes(key) || ranges.some(({ from, to }) => !isLess(key, from) && (to === '' || isLess(key, to)))
    return { id, has, readSet: { keys, ranges: mergeRanges(ranges), isVolatile: false } }
  }
  const readers: ReturnType<typeof create>[] = []
  const index = new ReadIndex<(typeof readers)[number]>()
  const idsOf = (found: readonly { id: number }[]) => [...new Set(found.map(({ id }) => id))].sort().join()
  for (let id = 0; id < 1_000; id += 1) {
    const added = create(id)
    readers.push(added)
    index.add(added, added.readSet)
    for (const removed of readers.splice(random.below(100), 2)) index.delete(removed)
    const key = text()
    const expected = idsOf(readers.filter(({ has }) => has(key)))
    expect(idsOf(index.readersOf(key))).toBe(expected)
    expect(idsOf(readers.filter(({ readSet }) => containsAny(readSet, [key])))).toBe(expected)
  }
})
