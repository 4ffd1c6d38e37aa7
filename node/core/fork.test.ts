import { isDeepStrictEqual } from 'node:util'
import { describe, expect, it } from 'vitest'
import { Core } from './core.ts'
import type { Effects, Event } from './effects.ts'
import type { Message } from './messages.ts'
import { EMPTY, IDS } from './testing/cluster.ts'
import { copyState } from './testing/copy-state.ts'
import type { NodeId } from './types.ts'

/** Simulates three cores for the given number of events. Calls `inspect` just before each event is delivered. */
function run(events: number, inspect: (core: Core, event: Event) => void): void {
  const cores = IDS.map((id, index) => new Core(id, EMPTY, { rotateTicks: 40, recentSlotsMax: 4 }, index + 1))
  const due: { core: Core; event: Event }[] = []
  const coreOf = (id: NodeId) => cores[IDS.indexOf(id)] as Core
  const arrival = (message: Message) => ({ core: coreOf(message.to), event: { type: 'message', message } as const })
  for (let n = 0; n < events; n += 1) {
    const core = cores[n % cores.length] as Core
    if (due.length === 0 || n % 7 === 0) due.push({ core, event: { type: 'tick' } })
    if (n % 11 === 0 && core.canPropose)
      due.unshift({ core, event: { type: 'propose', body: Uint8Array.of(n % 256), count: 1 } })
    if (n % 13 === 0) due.push({ core, event: { type: 'confirm' } })
    const next = due.shift()
    if (next === undefined || (next.event.type === 'propose' && !next.core.canPropose)) continue
    inspect(next.core, next.event)
    const { persist, send }: Effects = next.core.step(next.event)
    if (persist !== null) due.push({ core: next.core, event: { type: 'persisted', token: persist.token } })
    due.push(...send.map(arrival))
  }
}

/** A faster `toEqual`. The real one is too slow for the number of comparisons in this test. */
function expectEqual(found: unknown, expected: unknown): void {
  if (!isDeepStrictEqual(found, expected)) expect(found).toEqual(expected)
}

describe('a forked core', () => {
  it("starts from the original's state, behaves deterministically, and does not affect the original", () => {
    const phases = new Set<string>()
    run(3_000, (core, event) => {
      const before = structuredClone(core.state)
      const fork = core.fork(copyState)
      const twin = core.fork(copyState)
      expectEqual(fork.state, before)
      const effects = fork.step(event)
      expectEqual(core.state, before)
      expectEqual(twin.step(event), effects)
      expectEqual(twin.state, fork.state)
      phases.add(core.state.phase.type)
      if (core.state.phase.type === 'leading') phases.add(core.state.phase.stage)
    })
    expect([...phases].sort()).toEqual(
      ['follower', 'preVoting', 'preparing', 'leading', 'reproposing', 'established'].sort(),
    )
  })

  it('is not affected by later steps of the original', () => {
    let events = 0
    const kept: { readonly fork: Core; readonly state: Core['state'] }[] = []
    run(3_000, (core) => {
      events += 1
      if (events % 30 === 0) kept.push({ fork: core.fork(copyState), state: structuredClone(core.state) })
    })
    expect(kept.length).toBeGreaterThan(50)
    for (const { fork, state } of kept) expectEqual(fork.state, state)
  })
})
