import { describe, expect, test, vi } from 'vitest'
import { BEING_DELETED_EXPIRY } from '../../lang/keys.ts'
import type { Encoded } from '../../lang/value.ts'
import type { RowsQuery } from '../../proto/gen/decree/v1/store.ts'
import { TestNode } from '../watch/testing/fixture.ts'

type Query = Partial<RowsQuery> & { readonly prefix?: string; readonly revisionMin?: number }

/**
 * Starts a read, and returns an object whose `result` is set when the read finishes. `result` is either an error code
 * or text of the form `revision: key=value … [more] [count]`.
 */
function begin(node: TestNode, { prefix = '', revisionMin = 0, ...query }: Query): { result?: string } {
  const read: { result?: string } = {}
  const defaults = { revision: 0, limit: 100, reverse: false, keysOnly: false, count: false, local: false }
  node.history.read({
    query: { ranges: [{ prefix, from: '', to: '' }], ...defaults, ...query },
    revisionMin,
    deadlineMs: node.nowMs + 1_000,
    respond: (result) => {
      if ('code' in result) read.result = result.code
      else {
        const entries = result.entries.map(([key, { value }]) => `${key}=${String(value).slice(0, 8)}`)
        const rest = [result.more ? ['more'] : [], query.count === true ? [result.count] : []].flat()
        read.result = [`${result.revision}:`, ...entries, ...rest].join(' ')
      }
    },
  })
  return read
}

function read(node: TestNode, query: Query = {}): string | undefined {
  const begun = begin(node, query)
  node.runPendingWork()
  return begun.result
}

const numbered = (count: number, value: string | null) =>
  Object.fromEntries(Array.from({ length: count }, (_, index) => [`k${1_000 + index}`, value]))

describe('a read', () => {
  test('returns the state after each transaction, including those within one decree', async () => {
    const node = await TestNode.open()
    node.write({ a: '1', b: '1' })
    node.write({ a: '2' }, { a: null, c: '1' }, { a: '3', b: null })
    const states = [1, 2, 3, 4, 0].map((revision) => read(node, { revision }))
    expect(states).toEqual(['1: a=1 b=1', '2: a=2 b=1', '3: b=1 c=1', '4: a=3 c=1', '4: a=3 c=1'])
    expect(read(node, { revision: 5 })).toBe('future_revision')
  })

  test('does not need the changes to indexes, which the window therefore omits', async () => {
    const node = await TestNode.open()
    node.write({ a: '1', '\0x/1/s1\0': 'a' })
    node.write({ '\0x/1/s2\0': 'a' }, { a: '2', '\0x/1/s1\0': null })
    expect([1, 2, 3].map((revision) => read(node, { revision }))).toEqual(['1: a=1', '2: a=1', '3: a=2'])
    expect([...node.history.window.changesAfter(0)].map(({ key }) => key)).toEqual(['a', 'a'])
  })

  test('undoes each change only once for all pages of a scan, and notices later changes', async () => {
    const node = await TestNode.open()
    node.write({ a: '1', b: '1', c: '1' }, { a: '2', b: '2' })
    const pageFrom = (from: string) => read(node, { ranges: [{ prefix: '', from, to: '' }], revision: 1, limit: 1 })
    const changesAfter = vi.spyOn(node.history.window, 'changesAfter')
    expect([pageFrom('a'), pageFrom('b')]).toEqual(['1: a=1 more', '1: b=1 more'])
    node.write({ c: null })
    expect(pageFrom('c')).toBe('1: c=1')
    expect(changesAfter.mock.calls.map(([revision]) => revision)).toEqual([1, 2, 2])
  })

  test('respects its ranges in both directions, and counts keys beyond its limit', async () => {
    const node = await TestNode.open()
    node.write({ a1: '1', a2: '1', a3: '1', b1: '1', b2: '1', '\0access': 'secret' }, { a2: null, b0: '2', b1: '2' })
    const ranges = [
      { prefix: 'a', from: 'a1\0', to: '' },
      { prefix: 'b', from: '', to: 'b2' },
    ]
    expect(read(node, { ranges, revision: 1 })).toBe('1: a2=1 a3=1 b1=1')
    expect(read(node, { ranges, revision: 1, reverse: true, limit: 2, count: true })).toBe('1: b1=1 a3=1 more 3')
    expect(read(node, { ranges, keysOnly: true, limit: 3 })).toBe('2: a3=null b0=null b1=null')
    expect(read(node, { limit: 0, count: true })).toBe('2: more 5')
  })

  test('limits a page to about 1 MiB', async () => {
    const node = await TestNode.open()
    node.write(numbered(3, 'x'.repeat(600_000)))
    expect(read(node)).toBe('1: k1000=xxxxxxxx k1001=xxxxxxxx more')
  })

  test('counts a consistent state over many turns, despite concurrent writes', async () => {
    const node = await TestNode.open({ rowsAtOnce: 5 })
    node.write(numbered(100, 'old'))
    while (!node.history.mergePending());
    const counting = begin(node, { limit: 1, count: true })
    let turns = 0
    for (; counting.result === undefined; turns += 1) {
      node.turn()
      node.write({ [`k${1_099 - turns}`]: null, [`z${turns}`]: 'new' })
    }
    expect(counting.result).toBe('1: k1000=old more 100')
    expect(turns).toBeGreaterThan(5)
  })

  test('yields to the event loop while skipping keys that were created after its revision', async () => {
    const node = await TestNode.open({ rowsAtOnce: 5 })
    node.write({ z: '1' })
    node.write(numbered(100, 'new'))
    const turnsOf = (prefix: string): number => {
      const reading = begin(node, { prefix, revision: 1 })
      let turns = 0
      for (; reading.result === undefined; turns += 1) node.turn()
      return turns
    }
    while (!node.history.mergePending());
    expect(turnsOf('k')).toBeGreaterThan(turnsOf('z') + 3)
  })

  test('is rejected while pending queries use too much memory', async () => {
    const node = await TestNode.open()
    const ranges = Array.from({ length: 4_000 }, () => ({ prefix: 'k', from: '', to: '' }))
    const results = Array.from({ length: 50 }, () => begin(node, { ranges, revisionMin: 1 }).result)
    expect([results[0], results.at(-1)]).toEqual([undefined, 'overloaded'])
  })

  test('waits for its revision until its deadline', async () => {
    const node = await TestNode.open()
    const served = begin(node, { revisionMin: 1 })
    const late = begin(node, { revisionMin: 2 })
    node.write({ a: '1' })
    node.runPendingWork()
    expect([served.result, late.result]).toEqual(['1: a=1', undefined])
    node.nowMs += 1_001
    node.history.wake()
    expect(late.result).toBe('timeout')
  })

  test('never returns a partly deleted owner', async () => {
    const node = await TestNode.open()
    const owned = { value: 'v', owner: 'owner' }
    node.write({ owner: 'o', k1: owned, k2: owned, other: '1' })
    node.write({ owner: { value: 'o', expiresMs: BEING_DELETED_EXPIRY } }, { k1: null })
    const latest = begin(node, { prefix: 'k', limit: 0, count: true })
    expect(read(node, { prefix: 'other' })).toBe('3: other=1')
    expect(latest.result).toBeUndefined()
    node.write({ k2: null, owner: null })
    const states = [1, 3].map((revision) => read(node, { prefix: 'k', revision }))
    expect([latest.result, ...states]).toEqual(['4: 0', '1: k1=v k2=v', 'compacted'])
  })
})

describe('the history window', () => {
  test('survives decrees that arrive out of order', async () => {
    const node = await TestNode.open()
    node.write({ a: '1' })
    const missing = node.decree([{ a: '2', b: '2' }])
    const early = node.decree([{ a: '3' }])
    node.merge([early], { complete: 1 })
    const waiting = begin(node, { revision: 1 })
    node.runPendingWork()
    node.merge([missing])
    expect([read(node, { revision: 2 }), waiting.result]).toEqual(['2: a=2 b=2', '1: a=1'])
  })

  test('drops changes that are too old', async () => {
    const node = await TestNode.open({}, { ticksMax: 2 })
    for (const value of ['1', '2', '3', '4']) {
      node.write({ a: value })
      node.history.mergePending()
      node.history.window.tick()
    }
    expect([1, 2].map((revision) => read(node, { revision }))).toEqual(['compacted', '2: a=2'])
  })

  test('drops the oldest changes when it exceeds its memory limit', async () => {
    const node = await TestNode.open({}, { bytesMax: 50_000 })
    for (const value of ['1', '2', '3', '4', '5']) {
      node.write({ a: value.repeat(10_000) })
      node.history.mergePending()
    }
    expect([2, 3].map((revision) => read(node, { revision }))).toEqual(['compacted', '3: a=33333333'])
  })

  test('closes if the values replaced by one decree exceed its memory limit', async () => {
    const node = await TestNode.open({}, { bytesMax: 50_000 })
    for (const key of Object.keys(numbered(10, null))) {
      node.write({ [key]: 'x'.repeat(10_000) })
      node.history.mergePending()
    }
    node.write(numbered(10, null))
    node.history.mergePending()
    expect(node.history.window.isOpen).toBe(false)
  })

  test('restarts after a decree that cannot be split into transactions', async () => {
    const node = await TestNode.open()
    node.write({ a: '1' })
    node.merge([node.decree([{ a: '2' }, { a: '3' }], false)])
    node.write({ a: '4' })
    expect([1, 2, 3].map((revision) => read(node, { revision }))).toEqual(['compacted', 'compacted', '3: a=3'])
  })
})

test('the values of a change do not keep their decrees in memory', async () => {
  const node = await TestNode.open()
  for (const n of [1n, 2n]) {
    node.write({ list: { value: [n] }, other: 'x'.repeat(50_000) })
    while (!node.history.mergePending());
  }
  const [change] = node.history.window.changesAfter(1)
  for (const entry of [change!.before!, change!.after]) {
    const { bytes } = entry.value as Encoded
    expect(bytes.buffer.byteLength).toBe(bytes.length)
  }
})
