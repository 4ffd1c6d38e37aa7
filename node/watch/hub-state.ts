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
   * The highest slot whose changes may be visible in `rows`. This is not a strict bound, because a snapshot can deliver
   * newer rows.
   */
  readonly shown: number
}
