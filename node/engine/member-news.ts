import { audienceOf, type Config, type Core, type NodeId } from '../core/index.ts'
import { type LaggingMember, LEVEL } from '../exec/index.ts'
import type { PeerNews, PingMessage } from '../peer/index.ts'
import type { AccessControl } from './access-control.ts'
import type { Capacity } from './capacity.ts'
import type { ClusterTime } from './cluster-time.ts'
import type { Comparison } from './comparison.ts'
import type { Watching } from './watching.ts'

/** Who has news of this node, or needs those of others. */
interface Sources {
  readonly access: AccessControl
  readonly capacity: Capacity
  readonly comparison: Comparison
  readonly time: ClusterTime
  readonly watching: Watching
}

/** A longer time without an outage need not be told, ms. */
const TOLD_MS_MAX = 3_600_000
/** Members that are up answer pings in this time, ms. */
const ANSWER_MS = 2_000

/** What the members tell each other about themselves, in their responses to pings. */
export class MemberNews {
  /** The levels of the members' software, which say what features it has. */
  readonly #levels = new Map<NodeId, number>()
  readonly #localAdmin: string | undefined
  readonly #startedMs: number
  readonly #sources: Sources

  /** `localAdmin`: as in `EngineOptions`. `startedMs`: the monotonic time of the node's start. */
  constructor(id: NodeId, localAdmin: string | undefined, startedMs: number, sources: Sources) {
    this.#levels.set(id, LEVEL)
    this.#localAdmin = localAdmin
    this.#startedMs = startedMs
    this.#sources = sources
  }

  /** What this node adds to its response. `state`: that of the core; null without one. */
  own(state: Core['state'] | null): PeerNews {
    const { capacity, time, watching } = this.#sources
    return {
      level: LEVEL,
      localAdmin: this.#localAdmin ?? '',
      watched: watching.hasReaders,
      servedMs: Math.min(TOLD_MS_MAX, Math.floor(time.servedMs)),
      shortage: capacity.ownShortage ?? '',
      acceptedSlot: state?.accepted?.slot ?? 0,
      configVersion: state?.config.version ?? 0,
    }
  }

  /** Another node has responded to a ping. What its message lacks, its software does not know. */
  heard(response: PingMessage): void {
    const { from, shortage = '', level = 0, localAdmin = '', watched, servedMs = 0, sentAtUs } = response
    const { access, capacity, comparison, time, watching } = this.#sources
    capacity.heard(from, shortage || null)
    comparison.ponged(response)
    watching.heard(from, watched === true)
    this.#levels.set(from, level)
    access.heard(from, localAdmin)
    time.heard(servedMs, sentAtUs / 1_000)
  }

  /**
   * A member whose software is below this level, or may be; null: none is. Members stop when they receive what they do
   * not know. But clients can use a feature while a member is away: otherwise a cluster that is started without it could
   * not use it at all.
   */
  below(level: number, config: Config, nowMs: number): LaggingMember | null {
    const members = audienceOf(config)
    const outdated = members.find(({ id }) => (this.#levels.get(id) ?? level) < level)
    if (outdated !== undefined) return { address: outdated.address, isOutdated: true }
    const unknown = members.find(({ id }) => !this.#levels.has(id))
    if (unknown === undefined) return null
    return { address: unknown.address, isOutdated: false, isAway: nowMs - this.#startedMs > ANSWER_MS }
  }
}
