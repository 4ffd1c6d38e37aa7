import type { Config, NodeId } from '../core/index.ts'
import type { PingMessage } from '../peer/index.ts'
import { MajorityClock } from './majority-clock.ts'
import { type LatencyReport, Placement } from './placement.ts'
import { createRoundTrips, type RoundTrips } from './round-trips.ts'
import { SlotTiming } from './slot-timing.ts'
import { SlowDisks } from './slow-disks.ts'

/** Interval between pings to the peers, in ticks: 500 ms. */
const PING_TICKS = 50
/** Interval between leader placement decisions, in ticks: 1 s. */
const PLACEMENT_TICKS = 100

/**
 * Measures the round-trip time and clock offset of each peer. Round-trip times help to decide which node should lead,
 * and whether the leader should wait for more requests before proposing (see `SlotTiming`). Clock offsets are used to
 * compute the cluster time.
 *
 * Every `nowMs` argument must come from a monotonic clock.
 */
export class Distances {
  readonly timing = new SlotTiming()
  readonly clock: MajorityClock
  readonly disks: SlowDisks
  readonly #id: NodeId
  readonly #roundTrips: RoundTrips
  readonly #placement: Placement | null
  #ticks = 0

  /** @param isPlacing enables leader placement, which moves leadership to a node near the clients */
  constructor(id: NodeId, send: (ping: PingMessage) => void, wallClockMs: () => number, isPlacing: boolean) {
    this.#id = id
    this.disks = new SlowDisks(id)
    this.clock = new MajorityClock(id, wallClockMs)
    this.#roundTrips = createRoundTrips(id, send, wallClockMs)
    this.#placement = isPlacing ? new Placement() : null
  }

  /** Must be called once per tick. Returns the member that this node should hand off leadership to, or null. */
  tick(config: Config, leads: boolean, nowMs: number): NodeId | null {
    // Start pinging on the very first tick. This node could be elected soon, and a leader needs its peers' clock
    // readings to timestamp decrees.
    if (this.#ticks % PING_TICKS === 0) {
      this.#roundTrips.ask(config, nowMs)
      this.clock.compareClocks(config, nowMs)
    }
    this.#ticks += 1
    if (this.#placement === null || this.#ticks % PLACEMENT_TICKS > 0) return null
    if (leads) return this.#placement.chooseLeader(this.#id, config, this.#roundTrips, this.disks.avoided)
    this.#placement.reset()
    return null
  }

  /** Returns the member that should take over because this node's disk is slow, or null. See `SlowDisks`. */
  checkDisks(config: Config, leads: boolean, syncMs: number, nowMs: number): NodeId | null {
    const msTo = (id: NodeId): number => this.#roundTrips.between(this.#id, id) ?? Number.MAX_VALUE
    const others = config.members.filter(({ id }) => id !== this.#id).sort((a, b) => msTo(a.id) - msTo(b.id))
    const to = this.disks.check(syncMs, leads, others, nowMs)
    // Slow syncs make this node drop most of its ticks, and with them the regular pings.
    if (this.disks.isOwnSlow) this.#roundTrips.ask(config, nowMs)
    return to
  }

  onPing(ping: PingMessage, config: Config, nowMs: number): void {
    const ms = this.#roundTrips.onPing(ping, config, nowMs)
    if (ms !== null) {
      this.disks.onPong(ping)
      this.clock.recordSample(ping.from, ping.clockMs, ms, nowMs)
      this.clock.compareClocks(config, nowMs)
    }
    this.timing.distanceMs = this.#roundTrips.majority(this.#id, config)
  }

  /**
   * Returns the time since the peer last answered a ping (`silentMs`), and the round-trip time to the peer. Both are
   * null if the peer has not answered since this node started. `syncMs` is the peer's sync time, if it is known.
   */
  peer(id: NodeId, nowMs: number) {
    const syncMs = this.disks.syncMsOf(id)
    return {
      silentMs: this.#roundTrips.silence(id, nowMs),
      roundTripMs: this.#roundTrips.between(this.#id, id),
      ...(syncMs > 0 && { syncMs }),
    }
  }

  /** Records the latencies that a client has measured to each node, for use in leader placement. */
  recordClientLatencies(report: LatencyReport, config: Config): void {
    this.#placement?.recordClientLatencies(report, config, this.#roundTrips)
  }
}
