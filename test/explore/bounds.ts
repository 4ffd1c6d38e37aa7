/** The bounds of a search. Everything within them is explored completely; `main.ts` describes what can happen. */
export interface Bounds {
  /** The total number of candidacies across all nodes. Each opens one ballot. */
  readonly ballots: number
  /**
   * How many of the three nodes may become candidates, beginning with the lowest id. If this is 3 or at least the
   * number of ballots, nothing is missed: only the order of the ids matters, so any two candidates can be called A and
   * B.
   */
  readonly proposers: number
  /** The highest slot for which leaders propose. */
  readonly slots: number
  /** The total number of crashes and restarts across all nodes. */
  readonly crashes: number
  /** The number of reads. Each read needs a confirming round of heartbeats, which also announce the chosen slots. */
  readonly reads: number
  /** The total number of catch-up requests from lagging followers to their leader. */
  readonly syncs: number
  /** The total number of times that nodes drop tombstones. If 0, no decree deletes anything. */
  readonly collects: number
  /**
   * How many times between crashes a node that has won a ballot may request missing data, if the responses did not
   * help.
   */
  readonly questions: number
  /**
   * The number of chosen decrees that a node retains for its peers. If this is less than `slots`, peers need snapshots.
   */
  readonly ring: number
  /** Whether votes are sent to all members, who then count them, too. */
  readonly votesToAll: boolean
  /** The initial members, such as `AB`. The remaining nodes have no data, and participate once they are added. */
  readonly members: string
  /** The membership change in progress at the start, such as `+C`, `-A` or `+C-A`. Empty if there is none. */
  readonly change: string
  readonly depthMax: number
  readonly statesMax: number
  readonly minutes: number
}

/**
 * Whether a leader may need heartbeats to learn its followers' progress before it can continue a membership change. Up
 * to slot 2, their votes are sufficient.
 */
export function needsHints({ change, slots }: Bounds): boolean {
  return change !== '' && slots > 2
}

export const DEFAULT_BOUNDS: Bounds = {
  ballots: 2,
  proposers: 2,
  slots: 2,
  crashes: 1,
  reads: 0,
  syncs: 0,
  collects: 0,
  questions: 1,
  ring: 256,
  votesToAll: false,
  members: 'ABC',
  change: '',
  depthMax: 1_000,
  statesMax: 30_000_000,
  minutes: 1,
}
