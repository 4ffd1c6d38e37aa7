import { describe, expect, test } from 'vitest'
import { KeyChange } from '../../proto/gen/decree/v1/store.ts'
import { Layer } from '../exec/pending/layers.ts'
import { HistoryWindow } from '../history/index.ts'
import { encodePatch } from '../store/index.ts'
import { DecreeChanges } from './decree-changes.ts'
import { DEFAULT_WATCH_OPTIONS } from './options.ts'
import { RecentChanges } from './recent-changes.ts'

function read(before: number, body: Uint8Array, slot = 1): DecreeChanges {
  const steps = DecreeChanges.read({ slot, before, tick: 0 }, body, DEFAULT_WATCH_OPTIONS)
  for (;;) {
    const { done, value } = steps.next()
    if (done) return value
  }
}

test('a restored entry with an old revision counts as new for clients that have not seen its decree', () => {
  const entry = { revision: 57, version: 0, value: 'restored' }
  const body = encodePatch({ revision: 5_001, timeMs: 1, entries: new Map([['k', entry]]), sessions: new Map() })
  const decree = read(5_000, body)
  expect(decree.isAfter(56, 57)).toBe(true)
  expect(decree.isAfter(5_000, 57)).toBe(true)
  expect(decree.isAfter(5_001, 57)).toBe(false)
})

test('the cache of recent changes holds fewer decrees if their keys are long', () => {
  const retained = [10, 1_000].map((length) => {
    const recent = new RecentChanges({ ...DEFAULT_WATCH_OPTIONS, keyBytesMax: 10_000 })
    for (let revision = 1; revision <= 50; revision += 1) {
      const entries = new Map([['k'.repeat(length), { revision, version: 0, value: true }]])
      recent.add(read(revision - 1, encodePatch({ revision, timeMs: 1, entries, sessions: new Map() }), revision))
      Array.from(recent.evict())
    }
    expect([recent.slotAt(recent.from - 1), recent.slotAt(recent.from)]).toEqual([null, recent.from])
    return recent.slot - recent.from
  })
  expect(retained).toEqual([17, 6])
})

test('only the final state of each key is reported if a decree omits some overwritten entries', () => {
  const entry = (revision: number) => ({ revision, version: 0, value: `${revision}` })
  const patch = { revision: 3, timeMs: 1, entries: new Map([['k', entry(3)]]), sessions: new Map() }
  const whole = read(0, encodePatch({ ...patch, replaced: [['k', entry(2)]], isWhole: true }))
  expect(whole.blocks[0]?.revisions).toEqual([2, 3])
  const part = read(0, encodePatch({ ...patch, replaced: [['k', entry(2)]] }))
  expect(part.blocks[0]?.revisions).toEqual([3])
})

describe('of several writes to a key in one revision, only the last one', () => {
  const writes = [1, 1, 1, 2, 2].map((revision, version) => ['k', { revision, version, value: true }] as const)
  const oldPatch = {
    revision: 2,
    timeMs: 1,
    entries: new Map(writes),
    sessions: new Map(),
    replaced: writes.slice(0, -1),
    isWhole: true,
  }

  test('is in a new decree', () => {
    const layer = new Layer(0, 1)
    layer.isWatched = true
    for (const write of writes) layer.put(...write)
    expect([...layer.replaced, ...layer.entries]).toEqual([writes[2], writes[4]])
  })

  test('reaches a watch if the leader runs 0.6.0', () => {
    const block = read(0, encodePatch(oldPatch)).blocks[0]!
    expect(block.keys.map((_, index) => KeyChange.decode(block.change(index)).version)).toEqual([2, 4])
  })

  test('enters the history if the leader runs 0.6.0', () => {
    const window = new HistoryWindow()
    window.open(0, 0)
    window.chosen(1, oldPatch, 0)
    window.settled()
    expect(Array.from(window.changesAfter(0), ({ before, after }) => [before?.version, after.version])).toEqual([
      [undefined, 2],
      [2, 4],
    ])
  })
})
