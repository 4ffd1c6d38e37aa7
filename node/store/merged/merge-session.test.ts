import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { Session } from '../format/rows.ts'
import { mergeSession } from './merge-session.ts'

describe('merging sessions', () => {
  /**
   * Generates the updates that successive decrees make to one session. Request numbers grow over time, and a given
   * request always has the same result.
   */
  const history = fc
    .array(
      fc.record({
        dropped: fc.boolean(),
        settled: fc.integer({ min: 0, max: 2 }),
        numbers: fc.uniqueArray(fc.integer({ min: 0, max: 5 }), { maxLength: 3 }),
      }),
      { minLength: 1, maxLength: 6 },
    )
    .map((steps) => {
      let acked = 0
      return steps.map(({ dropped, settled, numbers }, index): Session => {
        acked += settled
        const results = numbers.map((number): [number, Uint8Array] => [
          acked + number,
          new Uint8Array([acked + number]),
        ])
        return { slot: index + 1, timeMs: index, dropped, acked, results: new Map(dropped ? [] : results) }
      })
    })

  const mergeAll = (id: string, sessions: readonly Session[]): Session | undefined =>
    sessions.reduce<Session | undefined>((held, arriving) => mergeSession(id, held, arriving), undefined)

  it.each(['s1', 'l1', 'x1'])('is commutative and idempotent (%s)', (id) => {
    const shuffled = history.chain((sessions) =>
      fc.tuple(
        fc.constant(sessions),
        fc.shuffledSubarray(sessions, { minLength: sessions.length }),
        fc.shuffledSubarray(sessions),
      ),
    )
    fc.assert(
      fc.property(shuffled, ([sessions, order, again]) => {
        expect(mergeAll(id, [...order, ...again])).toEqual(mergeAll(id, sessions))
      }),
    )
  })

  it('is associative', () => {
    const split = history.chain((sessions) =>
      fc.tuple(fc.constant(sessions), fc.shuffledSubarray(sessions, { minLength: 1 })),
    )
    fc.assert(
      fc.property(split, ([sessions, part]) => {
        const rest = sessions.filter((session) => !part.includes(session))
        const merged = [mergeAll('s1', part), mergeAll('s1', rest)].filter((session) => session !== undefined)
        expect(mergeAll('s1', merged)).toEqual(mergeAll('s1', sessions))
      }),
    )
  })

  it('returns the same object if nothing changed', () => {
    const held = mergeSession('s1', undefined, { slot: 3, timeMs: 3, dropped: false, acked: 2, results: new Map() })
    const older = { slot: 1, timeMs: 1, dropped: false, acked: 1, results: new Map([[1, new Uint8Array()]]) }
    expect(mergeSession('s1', held, older)).toBe(held)
    expect(mergeSession('s1', held, held)).toBe(held)
  })
})
