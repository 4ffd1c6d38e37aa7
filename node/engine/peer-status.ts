import { LEVEL, PREVIOUS_RELEASE } from '../../proto/wire/features.ts'
import { type Config, type Core, membersAndLearner, type NodeId } from '../core/index.ts'
import type { LaggingMember } from '../exec/index.ts'
import type { PeerReport, PingMessage } from '../peer/index.ts'
import type { AccessControl } from './access-control.ts'
import type { Capacity } from './capacity.ts'
import type { Comparison } from './comparison.ts'
import type { Uptime } from './uptime.ts'
import type { Watching } from './watching.ts'

/** The components that exchange information with peers through ping responses. */
interface Sources {
  readonly access: AccessControl
  readonly capacity: Capacity
  readonly comparison: Comparison
  readonly time: Uptime
  readonly watching: Watching
  readonly zoneRules: string
  syncMs(): number
}

/** Ping responses report how long the cluster has run without an outage. The reported time is capped at this value. */
const REPORTED_UPTIME_MS_MAX = 3_600_000
/** How long this node waits after startup for a member's first ping response before considering the member offline. */
const PING_TIMEOUT_MS = 2_000

/** Exchanges status information with the other members through ping responses. */
export class PeerStatusExchange {
  /** The level of each member's release. */
  readonly levels = new Map<NodeId, number>()
  /** The version of each peer's time zone rules. */
  readonly zoneRules = new Map<NodeId, string>()
  readonly #localAdmin: string | undefined
  readonly #startedMs: number
  readonly #sources: Sources

  /**
   * `localAdmin` is the hash of this node's admin secret, if it has one. `startedMs` is the monotonic time at which the
   * node started.
   */
  constructor(id: NodeId, localAdmin: string | undefined, startedMs: number, sources: Sources) {
    this.levels.set(id, LEVEL)
    this.#localAdmin = localAdmin
    this.#startedMs = startedMs
    this.#sources = sources
  }

  /**
   * Returns the status to include in this node's ping responses. Pass null for `state` if the node has no consensus
   * state yet, or if another process may have taken over the node's storage.
   */
  localStatus(state: Core['state'] | null): PeerReport {
    const { capacity, time, watching, zoneRules } = this.#sources
    return {
      level: LEVEL,
      localAdmin: this.#localAdmin ?? '',
      zoneRules,
      syncMs: this.#sources.syncMs(),
      watched: watching.hasReaders,
      servedMs: Math.min(REPORTED_UPTIME_MS_MAX, Math.floor(time.servedMs)),
      shortage: capacity.ownShortage ?? '',
      acceptedSlot: state?.accepted?.slot ?? 0,
      configVersion: state?.config.version ?? 0,
    }
  }

  onPong(response: PingMessage): void {
    const { from, shortage = '', localAdmin = '', watched, servedMs = 0, sentAtUs } = response
    const { access, capacity, comparison, time, watching } = this.#sources
    capacity.recordPeerShortage(from, shortage || null)
    comparison.onPong(response)
    watching.onPong(from, watched === true)
    this.zoneRules.set(from, response.zoneRules ?? '')
    access.recordPeerSecret(from, localAdmin)
    time.onPong(servedMs, sentAtUs / 1_000)
  }

  /** Whether the peer has last reported a release before the previous one. */
  isTooOld(peer: NodeId): boolean {
    return (this.levels.get(peer) ?? LEVEL) < PREVIOUS_RELEASE.level
  }

  /**
   * Returns a member that is not known to have reached `level`, or null if all members have.
   *
   * The result has `isAway` set if the member is considered offline (see `PING_TIMEOUT_MS`). The caller may then choose
   * to use the feature anyway, rather than wait indefinitely.
   */
  findMemberBelow(level: number, config: Config, nowMs: number): LaggingMember | null {
    if (level <= PREVIOUS_RELEASE.level) return null
    const members = membersAndLearner(config)
    const outdated = members.find(({ id }) => (this.levels.get(id) ?? level) < level)
    if (outdated !== undefined) return { address: outdated.address, isOutdated: true }
    const unknown = members.find(({ id }) => !this.levels.has(id))
    if (unknown === undefined) return null
    return { address: unknown.address, isOutdated: false, isAway: nowMs - this.#startedMs > PING_TIMEOUT_MS }
  }
}
