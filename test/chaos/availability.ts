import { setTimeout as sleep } from 'node:timers/promises'
import { longestGapMs } from '../harness/callers/gaps.ts'
import { between, CLIENTS, type Network } from '../harness/network/network.ts'
import type { Nodes } from '../harness/network/nodes.ts'
import { clockMs } from '../support/clock.ts'
import { waitFor } from '../support/wait.ts'

/** An event that affects one node while all others are healthy. */
export type Trial = 'nothing' | 'follower isolated' | 'follower returns' | 'leader isolated' | 'leader returns'

/** For each event, the longest time without a commit, in ms. */
export type Downtimes = ReadonlyMap<Trial, number>

/** How long to observe the cluster after each event, in ms. */
const OBSERVE_MS = 1_500
/** Commits must resume within this many ms after a node is isolated or reconnected. */
const RESUME_MS_MAX = 20_000

/**
 * Measures the downtime caused by isolating a node, and then by reconnecting it. The scenario is modelled on the
 * Perseus benchmark. Call this under load, with no other faults. `commitsMs` holds the times of all commits.
 */
export async function measureDowntimes(
  nodes: Nodes,
  network: Network,
  commitsMs: readonly number[],
): Promise<Downtimes> {
  const downtimes = new Map<Trial, number>()
  const observe = async (trial: Trial, begin: () => void) => {
    const fromMs = clockMs()
    begin()
    await sleep(OBSERVE_MS)
    await waitFor(
      `commits during the trial "${trial}"`,
      () => (commitsMs.at(-1) ?? 0) > fromMs + OBSERVE_MS,
      RESUME_MS_MAX,
    )
    downtimes.set(trial, longestGapMs(commitsMs, { fromMs, toMs: clockMs() }))
  }
  await observe('nothing', () => undefined)
  for (const role of ['follower', 'leader'] as const) {
    const node = await waitFor(`a ${role}`, () => {
      const { leader } = nodes
      return role === 'leader' ? leader : leader && nodes.addresses.find((address) => address !== leader)
    })
    let heal = () => {}
    await observe(`${role} isolated`, () => {
      heal = network.impose(between([node], [...nodes.addresses, CLIENTS]), { type: 'cut' })
    })
    await observe(`${role} returns`, () => heal())
  }
  return downtimes
}
