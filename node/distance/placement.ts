import type { Config, NodeId } from '../core/index.ts'
import type { RoundTrips } from './round-trips.ts'

/**
 * A client's latency report: its round-trip time in ms to each node address, and the number of calls that it has made
 * since its last report.
 */
export interface LatencyReport {
  readonly calls: number
  readonly distances: ReadonlyMap<string, number>
}

/**
 * Leadership moves only if the mean call latency would drop by at least this many ms, and also by at least the fraction
 * `GAIN_MIN`.
 */
const GAIN_MS_MIN = 5
const GAIN_MIN = 0.2
/** A node must be the best candidate in this many consecutive checks (one per second) before it is made leader. */
const CHECKS_MIN = 3
/** Decay factor applied to the call statistics at each check, so that they reflect roughly the last ten seconds. */
const DECAY_FACTOR = 0.9
/** The minimum number of recent calls needed for a placement decision. */
const CALLS_MIN = 10

/**
 * Finds the leader that would minimize the mean latency of recent calls. The latency of a call is the caller's round
 * trip to the leader plus the leader's round trip to a majority.
 */
export class Placement {
  /** For each node, the sum of the clients' round-trip times to that node, weighted by their recent call counts. */
  #roundTripSums = new Map<NodeId, number>()
  #calls = 0
  #candidate: NodeId | null = null
  #checks = 0

  /** Adds a client's latency report to the statistics. */
  recordClientLatencies({ calls, distances }: LatencyReport, { members }: Config, roundTrips: RoundTrips): void {
    const all = members.map(({ id, address }) => {
      const direct = distances.get(address)
      if (direct !== undefined) return { id, ms: direct }
      // The client cannot reach this member directly, so assume the fastest route through another member.
      const detours = members.map((other) => {
        const known = distances.get(other.address)
        const onwards = roundTrips.between(other.id, id)
        return known === undefined || onwards === null ? Number.POSITIVE_INFINITY : known + onwards
      })
      return { id, ms: Math.min(...detours) }
    })
    if (!all.every(({ ms }) => ms >= 0 && Number.isFinite(ms))) return
    for (const { id, ms } of all) this.#roundTripSums.set(id, (this.#roundTripSums.get(id) ?? 0) + ms * calls)
    this.#calls += calls
  }

  /**
   * Returns the member that should take over from the current leader, `self`, or null if leadership should not move.
   * The leader calls this once a second. The `avoided` members are not considered.
   */
  chooseLeader(self: NodeId, config: Config, roundTrips: RoundTrips, avoided: readonly NodeId[] = []): NodeId | null {
    const now = this.#cost(self, config, roundTrips)
    let best: { readonly id: NodeId; readonly ms: number } | null = null
    for (const { id } of config.members) {
      const ms = avoided.includes(id) ? null : this.#cost(id, config, roundTrips)
      if (ms !== null && (best === null || ms < best.ms)) best = { id, ms }
    }
    const isBetter = now !== null && best !== null && now - best.ms >= Math.max(GAIN_MS_MIN, GAIN_MIN * now)
    const better = isBetter ? (best?.id ?? null) : null
    this.#checks = better !== null && better === this.#candidate ? this.#checks + 1 : 1
    this.#candidate = better
    this.#calls *= DECAY_FACTOR
    for (const [id, sum] of this.#roundTripSums) this.#roundTripSums.set(id, sum * DECAY_FACTOR)
    if (better === null || this.#checks < CHECKS_MIN) return null
    this.#checks = 0
    return better
  }

  /**
   * Discards the statistics. Call this while the node is a follower. Clients report their latencies to the leader, so a
   * follower's numbers would be skewed.
   */
  reset(): void {
    this.#roundTripSums.clear()
    this.#calls = 0
    this.#candidate = null
    this.#checks = 0
  }

  /** The mean call latency in ms if `node` were the leader; null if there is not enough data. */
  #cost(node: NodeId, config: Config, roundTrips: RoundTrips): number | null {
    const sum = this.#roundTripSums.get(node)
    const majorityMs = roundTrips.majority(node, config)
    return this.#calls < CALLS_MIN || sum === undefined || majorityMs === null ? null : sum / this.#calls + majorityMs
  }
}
