/** The bounds of a search. All states within the bounds are explored. `main.ts` describes the possible events. */
export interface Bounds {
  /** The maximum number of elections, across all nodes. Each election opens one ballot. */
  readonly ballots: number
  /**
   * How many of the three nodes may become candidates. For example, 2 allows only A and B; any other pair would be
   * equivalent.
   *
   * A value above `ballots` adds no coverage, because each ballot has only one candidate.
   */
  readonly proposers: number
  /** The highest slot for which a leader may propose a decree. */
  readonly slots: number
  /** The maximum number of crashes, across all nodes. Each crash is followed by a restart. */
  readonly crashes: number
  /**
   * The maximum number of reads. A read triggers a round of heartbeats, so it also lets followers learn which slots are
   * chosen.
   */
  readonly reads: number
  /** The maximum number of catch-up requests that lagging followers may send to their leader, in total. */
  readonly syncs: number
  /**
   * Limits how many times tombstones are garbage-collected, across all nodes. If this is 0, the generated decrees
   * contain no deletions.
   */
  readonly collects: number
  /** How many times a newly elected leader may ask its peers for missing data. The count resets on restart. */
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
 * Whether the search must model the progress that followers report in their heartbeat responses.
 *
 * The leader needs these reports during a membership change. A search with at most two slots can omit the reports,
 * because the leader learns each follower's progress from that follower's votes.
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
