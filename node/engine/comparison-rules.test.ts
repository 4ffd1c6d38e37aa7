import { describe, expect, it } from 'vitest'
import { classifyMismatch, recheckMismatch } from './comparison-rules.ts'

const row = (own: number, other: number, deleted = 0) => ({ own, other, deleted })

describe('the first check of a mismatched row', () => {
  it.each([
    ['both rows come from a slot that both nodes have merged', row(5, 5), { own: 5, other: 5 }, 'difference'],
    ['this node may lack an earlier decree that affects the row', row(5, 5), { own: 4, other: 5 }, 'pending'],
    ['the other node may lack an earlier decree', row(5, 5), { own: 5, other: 4 }, 'pending'],
    ['this node has merged the newer row, and holds the older one', row(3, 5), { own: 5, other: 9 }, 'difference'],
    ['this node has not merged the newer row', row(3, 5), { own: 4, other: 9 }, 'pending'],
    ['the other node has merged the newer row, and holds the older one', row(5, 3), { own: 9, other: 5 }, 'difference'],
    ['the other node has not merged the newer row', row(5, 3), { own: 9, other: 4 }, 'pending'],
    ['this node has merged the row but lacks it', row(0, 5), { own: 5, other: 5 }, 'unclear'],
    ['this node has not merged the row', row(0, 5), { own: 4, other: 5 }, 'pending'],
    ['this node knows of a delete that the other one has not merged', row(0, 5, 8), { own: 9, other: 7 }, 'pending'],
    ['the other node has merged the delete and holds the row', row(0, 5, 8), { own: 9, other: 8 }, 'unclear'],
    ['the other node has merged the row but lacks it', row(5, 0), { own: 5, other: 5 }, 'unclear'],
    ['the other node has not merged the row', row(5, 0), { own: 5, other: 4 }, 'pending'],
  ] as const)('%s', (_what, slots, merged, verdict) => {
    expect(classifyMismatch(slots, merged)).toBe(verdict)
    const { own, other } = slots
    // Swapping the two nodes must give the same verdict.
    if (slots.deleted === 0) {
      expect(classifyMismatch(row(other, own), { own: merged.other, other: merged.own })).toBe(verdict)
    }
  })
})

describe('the recheck, if no slot above 8 had been chosen at the first check', () => {
  it.each([
    ['the other node has caught up and still has the row', row(0, 5), row(0, 5), { own: 8, other: 8 }],
    ['only this node has caught up, and it still has the row', row(5, 0), row(5, 0), { own: 8, other: 5 }],
  ])('reports a difference if %s', (_what, before, now, merged) => {
    expect(recheckMismatch(before, now, merged, 8)).toBe('difference')
  })

  it.each([
    ['the other node may not have merged the delete yet', row(0, 5), row(0, 5), { own: 9, other: 7 }],
    ['this node may not have merged the delete yet', row(5, 0), row(5, 0), { own: 7, other: 9 }],
    ['the row was written again', row(0, 5), row(0, 9), { own: 9, other: 9 }],
    ['the row has arrived here', row(0, 5), row(5, 9), { own: 9, other: 9 }],
    ['the row was written again here', row(5, 0), row(9, 0), { own: 9, other: 9 }],
  ])('reports no difference if %s', (_what, before, now, merged) => {
    expect(recheckMismatch(before, now, merged, 8)).toBe('pending')
  })
})
