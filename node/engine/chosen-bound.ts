import { type Config, majority, type NodeId } from '../core/index.ts'
import type { PingMessage } from '../peer/index.ts'

/** A member's last accepted slot and configuration version. */
interface Accepted {
  readonly slot: number
  readonly version: number
}

/**
 * Finds an upper bound on the highest chosen slot, as of the call to `begin`. We ask a majority of the members for
 * their last accepted slot, and take the maximum.
 *
 * Every chosen decree was accepted by a majority, so at least one of the members that respond has accepted it. A
 * member's accepted slot never decreases, so that member reports the decree's slot or a later one.
 */
export class ChosenBound {
  /** We ignore a response unless its ping was sent after this time. */
  #sinceUs = 0
  #version = 0
  readonly #reports = new Map<NodeId, Accepted>()

  /** Starts computing a new bound. Responses to earlier pings are ignored. */
  begin(config: Config, nowMs: number): void {
    this.#sinceUs = Math.ceil(nowMs * 1_000)
    this.#version = config.version
    this.#reports.clear()
  }

  /** Records the last accepted slot that a member reports in its ping response. */
  onPong({ from, sentAtUs, acceptedSlot: slot = 0, configVersion: version = 0 }: PingMessage): void {
    // Ignore responses from older Decree versions, which send neither `acceptedSlot` nor `configVersion`.
    if (sentAtUs > this.#sinceUs && version > 0) this.#reports.set(from, { slot, version })
  }

  /**
   * Returns an upper bound on the highest chosen slot, or null if none is known yet. `slot` is this node's own last
   * accepted slot.
   */
  read(config: Config, id: NodeId, slot: number, nowMs: number): number | null {
    // Start over if the configuration has changed. A majority of the old members might not include any node that
    // accepted the latest chosen decree.
    if (config.version !== this.#version) this.begin(config, nowMs)
    const reports = config.members.flatMap((member) => this.#reports.get(member.id) ?? [])
    const isOutdated = reports.some(({ version }) => version > config.version)
    const isMember = config.members.some((member) => member.id === id)
    if (isOutdated || reports.length + (isMember ? 1 : 0) < majority(config)) return null
    return Math.max(slot, ...reports.map((report) => report.slot))
  }
}
