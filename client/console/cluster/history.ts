import type { Rates, Top, TopNode } from './top.ts'

/** A node's state as the console displays it. `lost` means that the node is not responding. */
export type NodeState = 'leader' | 'follower' | 'lagging' | 'lost'

/** The cluster's metrics and node states for one second. */
export interface Sample extends Rates {
  readonly timeMs: number
  /** The largest data size that any node reported, or null if no node reported one. */
  readonly usedBytes: number | null
  /** The state of each node, keyed by address. */
  readonly states: ReadonlyMap<string, NodeState>
}

/**
 * A node counts as lagging once it is this many slots behind. Under a heavy write load, even a healthy follower is
 * always a few slots behind.
 */
const LAG_SLOTS_MIN = 100

export function stateOf(node: TopNode): NodeState {
  if (!node.reached) return 'lost'
  if (node.role === 'leader') return 'leader'
  return node.lag >= LAG_SLOTS_MIN ? 'lagging' : 'follower'
}

export function sampleOf(top: Top, timeMs: number): Sample {
  const { committed, aborted, failed, p50Ms, p99Ms, nodes } = top
  const states = new Map(nodes.map((node) => [node.address, stateOf(node)]))
  const sizes = nodes.flatMap((node) => (node.reached ? (node.usedBytes ?? []) : []))
  const usedBytes = sizes.length === 0 ? null : Math.max(...sizes)
  return { timeMs, committed, aborted, failed, p50Ms, p99Ms, usedBytes, states }
}

export function leaderOf({ states }: Sample): string | null {
  return [...states].find(([, state]) => state === 'leader')?.[0] ?? null
}

/** If consecutive samples are at least this many ms apart, the node states between them are treated as unknown. */
const GAP_MS_MIN = 3_500

/** Splits a node's history into intervals of constant state. */
export function runsOf(address: string, moments: readonly Sample[]) {
  const runs: { state: NodeState; fromMs: number; toMs: number }[] = []
  for (const [index, { timeMs, states }] of moments.entries()) {
    const state = states.get(address)
    if (state === undefined) continue
    const nextMs = moments[index + 1]?.timeMs ?? timeMs + 1_000
    const toMs = nextMs - timeMs < GAP_MS_MIN ? nextMs : timeMs + 1_000
    const last = runs.at(-1)
    if (last?.state === state && last.toMs === timeMs) last.toMs = toMs
    else runs.push({ state, fromMs: timeMs, toMs })
  }
  return runs
}
