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
   * The highest slot whose decree may already have been merged into `rows`. A snapshot can add rows from later slots,
   * so readers must also check each row's slot.
   */
  readonly shown: number
}
