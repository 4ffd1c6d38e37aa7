import fc from 'fast-check'
import { expect, it } from 'vitest'
import { rounds } from '../../../test/support/rounds.ts'
import { covers, withMerged } from '../../core/marks.ts'
import { type Marks, NO_MARKS } from '../../core/types.ts'
import { createMemoryDisk, hashState, openMemoryStore } from '../index.ts'
import { merge } from '../testing/conformance.ts'

const KEYS = ['a', 'b']
const SLOTS = 4

/** For each slot, the keys that its decree writes: true puts the key, false deletes it. */
const history = fc.array(fc.dictionary(fc.constantFrom(...KEYS), fc.boolean(), { minKeys: 1 }), {
  minLength: SLOTS,
  maxLength: SLOTS,
})

/**
 * Generates an event that occurs between two decrees. The `go on` and `crash` events test unfinished checkpoints: they
 * start a checkpoint, then continue or crash after a few turns of the event loop.
 */
const event = fc.oneof(
  fc.record({ type: fc.constantFrom('look', 'collect', 'checkpoint') }),
  fc.record({ type: fc.constantFrom('go on', 'crash'), turns: fc.nat(7) }),
)

/** The slots in the order in which their decrees arrive. Some arrive repeatedly. */
const arrivals = fc.array(
  fc.record({ slot: fc.integer({ min: 1, max: SLOTS }), events: fc.array(event, { maxLength: 2 }) }),
  {
    minLength: SLOTS,
    maxLength: 3 * SLOTS,
  },
)

const turn = () => new Promise((resolve) => setImmediate(resolve))

it('returns the latest merged write of each key across tombstone collection, checkpoints and crashes', async () => {
  await fc.assert(
    fc.asyncProperty(history, arrivals, async (slots, arriving) => {
      const disk = createMemoryDisk()
      let store = await openMemoryStore(disk)
      let marks: Marks = NO_MARKS
      let collectable = 0
      const merged = new Set<number>()
      const living = () =>
        KEYS.flatMap((key) => {
          const last = [...merged].filter((slot) => slots[slot - 1]?.[key] !== undefined).sort((a, b) => b - a)[0]
          return last !== undefined && slots[last - 1]?.[key] ? [[key, last]] : []
        })
      const check = () => {
        const seen = Array.from(store.view.scan('', ''), ([key, { slot }]) => [key, slot])
        expect(seen).toEqual(living())
        expect(KEYS.flatMap((key) => store.view.get(key)?.slot ?? [])).toEqual(living().map(([, slot]) => slot))
        expect(store.view.rowCounts.entries).toBe(living().length)
      }
      const write = async (next: Marks, ...merges: ReturnType<typeof merge>[]) => {
        marks = { ...next, floor: Math.max(next.floor, Math.min(next.complete, collectable)) }
        await store.write([...merges, { type: 'marks', ...marks }])
      }
      const happen = async (what: (typeof arriving)[number]['events'][number]) => {
        if (what.type === 'look') return check()
        if (what.type === 'collect') {
          collectable = Math.max(...merged)
          return write(marks)
        }
        const checkpoint = hashState(store).catch(() => undefined)
        if (!('turns' in what)) return checkpoint
        for (let count = 0; count < what.turns; count += 1) await turn()
        if (what.type === 'go on') return
        disk.crash()
        store = await openMemoryStore(disk)
        expect(store.restored.marks).toEqual(marks)
      }
      for (const { slot, events } of arriving) {
        if (!covers(marks, slot)) {
          merged.add(slot)
          const entries = Object.fromEntries(
            Object.entries(slots[slot - 1] ?? {}).map(([key, puts]) => [key, puts || null]),
          )
          await write(withMerged(marks, slot), merge(slot, { entries }))
        }
        for (const each of events) await happen(each)
      }
      check()
      await store.close()
      store = await openMemoryStore(disk)
      check()
      await store.close()
    }),
    { numRuns: rounds(500, 100) },
  )
})
