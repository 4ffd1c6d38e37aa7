import type { ClusterEvent } from '../../proto/gen/decree/v1/store.ts'
import type { Engine } from '../engine/engine.ts'

/** The number of finished events that a node keeps. */
export const EVENTS_MAX = 100
export const SAMPLE_MS = 250
/**
 * A problem is recorded as an event only after it appears in this many consecutive samples. This filters out transient
 * states, such as elections, handoffs, and a node's stale view just after its process resumes.
 */
const SAMPLES_MIN = 4
/** Members are pinged twice a second, and count as unreachable after this many ms without a response. */
const SILENT_MS_MAX = 1_000
/**
 * A node counts as lagging once it is this many slots behind. The threshold is high because even healthy nodes fall a
 * few slots behind under load.
 */
const LAG_SLOTS_MIN = 100

type Problem = Pick<ClusterEvent, 'type' | 'address'>

/** A node's view of the cluster at one moment. */
export interface Sample {
  readonly members: readonly string[]
  readonly problems: readonly Problem[]
}

export function sampleOf(engine: Engine, address: string, lagSlots: number): Sample {
  const members = engine.config?.members ?? []
  const silent = members.filter(({ id }) => {
    return id !== engine.core?.state.id && (engine.distanceTo(id).silentMs ?? Number.POSITIVE_INFINITY) > SILENT_MS_MAX
  })
  const problems = silent.map((member) => ({ type: 'unreachable', address: member.address }))
  if (engine.leader === null) problems.push({ type: 'leaderless', address: '' })
  if (lagSlots >= LAG_SLOTS_MIN) problems.push({ type: 'lagging', address })
  if (engine.capacity.ownShortage !== null) problems.push({ type: 'full', address })
  if (engine.time.aheadMs !== 0) problems.push({ type: 'clock', address })
  return { members: members.map((member) => member.address), problems }
}

/**
 * Derives events for operators from periodic samples of the cluster's health, and keeps the latest events in memory.
 * Times are in ms since 1970.
 */
export class RecentEvents {
  readonly #finished: ClusterEvent[] = []
  #current = new Map<string, { readonly event: ClusterEvent; readonly samples: number }>()
  #members: readonly string[] | null = null

  constructor(address: string, startMs: number) {
    this.#record({ type: 'started', address, startMs, endMs: startMs })
  }

  get events(): ClusterEvent[] {
    const ongoing = [...this.#current.values()].filter(({ samples }) => samples >= SAMPLES_MIN)
    return [...this.#finished, ...ongoing.map(({ event }) => event)]
  }

  add({ members, problems }: Sample, nowMs: number): void {
    const previous = this.#current
    this.#current = new Map()
    for (const problem of problems) {
      const name = `${problem.type} ${problem.address}`
      const { event = { ...problem, startMs: nowMs }, samples = 0 } = previous.get(name) ?? {}
      this.#current.set(name, { event, samples: samples + 1 })
    }
    for (const [name, { event, samples }] of previous) {
      if (!this.#current.has(name) && samples >= SAMPLES_MIN) this.#record({ ...event, endMs: nowMs })
    }

    const before = this.#members ?? members
    this.#members = members
    const instant = { startMs: nowMs, endMs: nowMs }
    for (const address of members) if (!before.includes(address)) this.#record({ type: 'added', address, ...instant })
    for (const address of before) if (!members.includes(address)) this.#record({ type: 'removed', address, ...instant })
  }

  #record(event: ClusterEvent): void {
    if (this.#finished.push(event) > EVENTS_MAX) this.#finished.shift()
  }
}
