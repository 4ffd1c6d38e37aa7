import type { Config, NodeId } from '../core/index.ts'
import type { PingMessage } from '../peer/index.ts'

/**
 * The number of recent round-trip samples kept per peer. The shortest sample serves as the estimate, because the longer
 * ones include unrelated delays.
 */
const SAMPLES_PER_PEER = 8
/** Round-trip samples longer than this many ms are discarded. */
const ROUND_TRIP_MS_MAX = 60_000

/** Round trips between the nodes: this node's own measurements, and those that its peers report. */
export type RoundTrips = ReturnType<typeof createRoundTrips>

/**
 * Creates a tracker of round-trip times for the node `id`. `send` sends a ping to a peer. `wallClockMs` reads this
 * node's clock, which is reported in ping responses.
 */
export function createRoundTrips(id: NodeId, send: (ping: PingMessage) => void, wallClockMs: () => number) {
  const measured = new Map<NodeId, number[]>()
  /** The shortest recent round trip to each peer. */
  const own = new Map<NodeId, number>()
  /** Monotonic time of each peer's last response. */
  const heardAtMs = new Map<NodeId, number>()
  const reported = new Map<NodeId, ReadonlyMap<NodeId, number>>()

  /** The round trip between two nodes in ms; null if neither of them has measured it. */
  const between = (one: NodeId, other: NodeId): number | null => {
    if (one === other) return 0
    if (one === id) return own.get(other) ?? null
    if (other === id) return own.get(one) ?? null
    return reported.get(one)?.get(other) ?? reported.get(other)?.get(one) ?? null
  }

  return {
    between,
    /** Pings all peers. `nowMs` is the monotonic time. */
    ask: ({ cluster, members }: Config, nowMs: number): void => {
      const sentAtUs = Math.round(nowMs * 1_000)
      for (const { id: to } of members) {
        if (to !== id) send({ cluster, from: id, to, sentAtUs, clockMs: 0, response: null })
      }
    },
    /**
     * Replies to a ping request, or records a ping response. Returns the round-trip time in ms for a valid response,
     * and null for any other message.
     */
    onPing: (ping: PingMessage, { cluster, members }: Config, nowMs: number): number | null => {
      const { from, to, sentAtUs, response } = ping
      if (ping.cluster !== cluster || to !== id || !members.some((member) => member.id === from)) return null
      if (response === null) {
        const shortest = Array.from(own, ([node, ms]) => ({ node, ms }))
        send({ cluster, from: id, to: from, sentAtUs, clockMs: wallClockMs(), response: shortest })
        return null
      }
      reported.set(from, new Map(response.map(({ node, ms }) => [node, ms])))
      const ms = nowMs - sentAtUs / 1_000
      // Discard implausible round-trip times, which occur if the ping was sent before this process restarted.
      if (!(ms >= 0 && ms < ROUND_TRIP_MS_MAX)) return null
      const latest = [...(measured.get(from) ?? []), ms].slice(-SAMPLES_PER_PEER)
      measured.set(from, latest)
      own.set(from, Math.min(...latest))
      heardAtMs.set(from, nowMs)
      return ms
    },
    /** The time since a peer's last ping response, in ms; null if the peer has not responded since startup. */
    silence: (peer: NodeId, nowMs: number): number | null => {
      const atMs = heardAtMs.get(peer)
      return atMs === undefined ? null : nowMs - atMs
    },
    /**
     * Returns how long `node` needs to hear back from a majority, in ms. The node itself counts towards the majority.
     * Returns null if there are too few measurements.
     */
    majority: (node: NodeId, { members }: Config): number | null => {
      const known = members.map((member) => between(node, member.id) ?? Number.POSITIVE_INFINITY)
      const ms = known.sort((a, b) => a - b)[Math.floor(members.length / 2)]
      return ms === undefined || ms === Number.POSITIVE_INFINITY ? null : ms
    },
  }
}
