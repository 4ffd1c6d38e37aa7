import type { WatchOptions } from './options.ts'
import type { RecentChanges } from './recent-changes.ts'
import type { WatchedRows } from './rows.ts'

/** The part of a `WatchHub` that each watch uses to build its batches. */
export interface HubState {
  readonly options: WatchOptions
  readonly recent: RecentChanges
  readonly rows: WatchedRows
  readonly ticks: number
  /**
   * An upper bound on the slots that have been merged into `rows`. The bound does not cover rows received in a
   * snapshot, so readers must also check each row's slot.
   */
  readonly shown: number
}
