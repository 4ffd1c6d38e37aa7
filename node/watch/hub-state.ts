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
   * No decree after this slot has been applied to `rows`. However, rows received in a snapshot can be newer. To
   * determine how recent the data is, callers must also check each row's slot.
   */
  readonly shown: number
}
