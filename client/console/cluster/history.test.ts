import { describe, expect, it } from 'vitest'
import { runsOf, sampleOf } from './history.ts'
import type { Top, TopNode } from './top.ts'

const RATES = { committed: 0, aborted: 0, p50Ms: null, p99Ms: null }
const HELD = { diskMs: null, usedBytes: null, memoryBytes: null, clients: 0 }

/** Builds a cluster status. In `{ a: 'leader', b: 3 }`, node `b` is a follower that is 3 slots behind. */
function topOf(nodes: Readonly<Record<string, 'leader' | 'lost' | number>>): Top {
  const list = Object.entries(nodes).map(([address, state]): TopNode => {
    if (state === 'lost') return { address, reached: false, why: 'connection refused' }
    const role = state === 'leader' ? 'leader' : 'follower'
    return { address, reached: true, role, lag: state === 'leader' ? 0 : state, ...HELD }
  })
  const leader = list.find((node) => node.reached && node.role === 'leader')?.address ?? null
  return { healthy: true, summary: '', leader, up: 0, members: 0, nodes: list, programs: null, ...RATES }
}

describe('cluster history', () => {
  it('merges consecutive samples with the same state, and leaves a gap where samples are missing', () => {
    const at = (second: number, state: 'leader' | number) => sampleOf(topOf({ a: state }), second * 1_000)
    expect(runsOf('a', [at(0, 'leader'), at(1, 'leader'), at(2, 1), at(60, 1)])).toEqual([
      { state: 'leader', fromMs: 0, toMs: 2_000 },
      { state: 'follower', fromMs: 2_000, toMs: 3_000 },
      { state: 'follower', fromMs: 60_000, toMs: 61_000 },
    ])
  })
})
