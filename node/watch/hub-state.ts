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
   * The highest slot whose decree may have been applied to `rows`. Rows received in a snapshot can come from later
   * slots, so callers must also check each row's slot.
   */
  readonly shown: number
}
