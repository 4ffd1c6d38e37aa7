/** Timeouts and limits for the consensus core. Times are in ticks of 10 ms. */
export interface CoreOptions {
  /** The leader's heartbeat interval. Default 5 (50 ms). */
  readonly heartbeatTicks: number
  /**
   * The range from which the election timeout is randomly chosen. If the leader is silent for longer than the timeout,
   * it is suspected of having failed. Repeated election failures multiply the timeout by a backoff factor.
   *
   * The default range is 15 to 30 ticks (150 to 300 ms). The minimum should be at least twice `heartbeatTicks`.
   */
  readonly suspectTicksMin: number
  readonly suspectTicksMax: number
  /** Time after which a leader hands off leadership, or 0 to disable rotation. Default 500 (5 s). */
  readonly rotateTicks: number
  /** How often a busy leader may extend its term by `rotateTicks`. Default 35, for a term of three minutes. */
  readonly extensionsMax: number
  /** Delay before an unanswered `accept` is resent. The delay doubles with each retry. Default 20. */
  readonly resendTicks: number
  /**
   * How long the cluster keeps tombstones that an absent member has not seen. A member that is absent for longer may
   * have to fetch a whole snapshot. Default 360,000 ticks (an hour).
   */
  readonly absentTicks: number
  /** Maximum number of chosen decrees kept for members that are slightly behind. Default 256. */
  readonly recentSlotsMax: number
  /** Maximum total size of the retained decree bodies, in bytes. Default 32 MiB. */
  readonly recentBytesMax: number
  /** Maximum total size of the decrees or chunks sent in response to one sync request, in bytes. Default 4 MiB. */
  readonly syncBytesMax: number
}

export const DEFAULT_OPTIONS: CoreOptions = {
  heartbeatTicks: 5,
  suspectTicksMin: 15,
  suspectTicksMax: 30,
  rotateTicks: 500,
  extensionsMax: 35,
  resendTicks: 20,
  absentTicks: 360_000,
  recentSlotsMax: 256,
  recentBytesMax: 32 * 1024 * 1024,
  syncBytesMax: 4 * 1024 * 1024,
}
