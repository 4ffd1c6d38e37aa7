import type { Epoch } from '../../proto/gen/decree/v1/store.ts'
import type { WatchOptions } from './options.ts'
import type { RecentChanges } from './recent-changes.ts'
import type { WatchedRows } from './rows.ts'

/** Relates the cluster's revisions to its epochs, and its time to the members' clocks. */
export interface Timeline {
  /** Returns the epochs of at least all merged revisions, oldest first. The array is replaced when they change. */
  epochs?(): readonly Epoch[]
  /** Returns the time on the members' clocks, or null if it is unknown. */
  clockMs?(): number | null
}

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
