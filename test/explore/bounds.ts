/** The bounds of a search. All states within the bounds are explored. `main.ts` describes the possible events. */
export interface Bounds {
  /** The maximum number of times that nodes may become candidates, in total. Each candidacy opens one ballot. */
  readonly ballots: number
  /**
   * How many of the three nodes may become candidates, starting from the lowest id. A value below 3 still gives full
   * coverage as long as it is at least `ballots`. This is because only the relative order of node ids matters, so any
   * two candidates behave like the first two nodes.
   */
  readonly proposers: number
  /** The highest slot for which a leader may propose a decree. */
  readonly slots: number
  /** The total number of crashes and restarts across all nodes. */
  readonly crashes: number
  /**
   * The maximum number of reads. Each read is confirmed by a heartbeat round, which also announces the chosen slots.
   */
  readonly reads: number
  /** The total number of catch-up requests from lagging followers to their leader. */
  readonly syncs: number
  /** The total number of times that nodes drop tombstones. If 0, no decree deletes anything. */
  readonly collects: number
  /**
   * The maximum number of requests that a newly elected leader may send to fetch missing data. The count is reset when
   * the node crashes.
   */
  readonly questions: number
  /**
   * How many recently chosen decrees a node keeps in order to send them to lagging peers. If this is less than `slots`,
   * a peer may have to catch up from a snapshot instead.
   */
  readonly ring: number
  /** Whether votes are broadcast to all members, so that followers can also count them. */
  readonly votesToAll: boolean
  /** The initial members, such as `AB`. The remaining nodes have no data, and participate once they are added. */
  readonly members: string
  /**
   * The membership change in progress at the start: `+C` adds C, `-A` removes A, and `+C-A` replaces A with C. Empty if
   * there is none.
   */
  readonly change: string
  readonly depthMax: number
  readonly statesMax: number
  readonly minutes: number
}

/**
 * Whether heartbeat responses must report each follower's progress. A leader needs that information to continue a
 * membership change. With at most two slots, the followers' votes already provide it.
 */
export function needsFollowerProgress({ change, slots }: Bounds): boolean {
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
