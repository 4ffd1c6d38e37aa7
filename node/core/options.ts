/** Timeouts and limits for the consensus core. Times are in ticks of 10 ms. */
export interface CoreOptions {
  /** The leader's heartbeat interval. Default 5 (50 ms). */
  readonly heartbeatTicks: number
  /**
   * The bounds of the suspicion timeout. A node suspects that the leader has failed if it hears nothing from the leader
   * for this long. The timeout is chosen at random within the bounds, but may exceed them if elections keep failing.
   * The defaults are 15 and 30 (150 and 300 ms). The minimum should be at least twice `heartbeatTicks`.
   */
  readonly suspectTicksMin: number
  readonly suspectTicksMax: number
  /** Time after which a leader hands off leadership, or 0 to disable rotation. Default 500 (5 s). */
  readonly rotateTicks: number
  /** Delay before an unanswered `accept` is resent. The delay doubles with each retry. Default 20. */
  readonly resendTicks: number
  /**
   * How long the other members keep tombstones for an absent member. A member that is absent for longer may have to
   * fetch a whole snapshot. Default 360,000 (an hour).
   */
  readonly absentTicks: number
  /** Maximum number of chosen decrees kept for members that are slightly behind. Default 256. */
  readonly recentSlotsMax: number
  /** Maximum total size of the retained decree bodies, in bytes. Default 32 MiB. */
  readonly recentBytesMax: number
  /** Maximum total size of the decree bodies sent in response to one sync request, in bytes. Default 4 MiB. */
  readonly syncBytesMax: number
}

export const DEFAULT_OPTIONS: CoreOptions = {
  heartbeatTicks: 5,
  suspectTicksMin: 15,
  suspectTicksMax: 30,
  rotateTicks: 500,
  resendTicks: 20,
  absentTicks: 360_000,
  recentSlotsMax: 256,
  recentBytesMax: 32 * 1024 * 1024,
  syncBytesMax: 4 * 1024 * 1024,
}
