import { describe, expect, it } from 'vitest'
import { TimeBudget } from '../../../proto/util/time-budget.ts'
import { nextTurn } from '../../../proto/util/timers.ts'
import { EVENT_LOOP } from '../../shared/event-loop.ts'
import { openStore } from '../durable-store.ts'
import { createMemoryDisk, openMemoryStore } from '../memory/memory-store.ts'
import { merge, result } from '../testing/conformance.ts'

describe('a patch that is merged incrementally', () => {
  /** Creates a time budget that runs out after `rows` rows have been merged. */
  function budgetOf(rows: number): TimeBudget {
    let nowMs = 0
    return new TimeBudget(rows, () => ++nowMs).renew()
  }

  it('is fully visible at every step, and reading one row does not merge the others', async () => {
    const store = await openMemoryStore()
    const { view } = store
    const sessions = { s1: { results: new Map([[1, result('one')]]) } }
    const writing = store.write([
      merge(1, { entries: { a: 'A', b: 'B', c: 'C' } }),
      merge(2, { entries: { a: null, c: 'new', d: 'D' }, sessions }),
    ])
    for (let step = 0; step < 3; step++) {
      expect(['a', 'b', 'c', 'd'].map((key) => view.get(key)?.value)).toEqual([undefined, 'B', 'new', 'D'])
      expect(view.session('s1')?.results).toEqual(sessions.s1.results)
      expect([view.revision, view.timeMs, view.isMerging]).toEqual([2, 20, true])
      expect(view.mergePending?.(budgetOf(2))).toBe(false)
    }
    expect([...view.scan('', '')].map(([key]) => key)).toEqual(['b', 'c', 'd'])
    expect(view.isMerging).toBe(false)
    expect(view.rowCounts).toMatchObject({ entries: 3, tombstones: 1, sessions: 1 })
    await writing
    await store.close()
  })

  it('is still merged incrementally when a checkpoint is due', async () => {
    let nowMs = 0
    const loop = { ...EVENT_LOOP, workClock: () => ++nowMs }
    const store = await openStore(createMemoryDisk(), {}, loop)
    const entries = Object.fromEntries(Array.from({ length: 100 }, (_, index) => [`k${index}`, 'x']))
    const writing = store.write([merge(1, { entries })])
    const measuring = store.measure(true)
    let turns = 0
    for (; store.view.isMerging === true; turns++) await nextTurn()
    // On the fake clock, merging a row takes 1 ms. One event loop turn may spend up to 10 ms on merging, so 100 rows
    // need at least 10 turns.
    expect(turns).toBeGreaterThanOrEqual(10)
    await Promise.all([writing, measuring])
    expect(store.checkpointer.hasUnsavedWrites).toBe(false)
    await store.close()
  })
})
