import { expect, test } from 'vitest'
import { encodePatch } from '../store/index.ts'
import { DecreeChanges } from './decree-changes.ts'
import { DEFAULT_WATCH_OPTIONS } from './options.ts'

function read(before: number, body: Uint8Array): DecreeChanges {
  const steps = DecreeChanges.read({ slot: 1, before, tick: 0 }, body, DEFAULT_WATCH_OPTIONS)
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

test('only the final state of each key is reported if a decree omits some overwritten entries', () => {
  const entry = (revision: number) => ({ revision, version: 0, value: `${revision}` })
  const patch = { revision: 3, timeMs: 1, entries: new Map([['k', entry(3)]]), sessions: new Map() }
  const whole = read(0, encodePatch({ ...patch, replaced: [['k', entry(2)]], isWhole: true }))
  expect(whole.blocks[0]?.revisions).toEqual([2, 3])
  const part = read(0, encodePatch({ ...patch, replaced: [['k', entry(2)]] }))
  expect(part.blocks[0]?.revisions).toEqual([3])
})
