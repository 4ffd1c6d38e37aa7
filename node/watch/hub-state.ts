import type { WatchOptions } from './options.ts'
import type { RecentChanges } from './recent-changes.ts'
import type { WatchedRows } from './rows.ts'

/** The part of a `WatchHub` that each watch uses to build its batches. */
export interface HubState {
  readonly options: WatchOptions
  readonly recent: RecentChanges
  readonly rows: WatchedRows
  readonly ticks: number
  /** The highest slot whose changes may already be visible in `rows`. */
  readonly shown: number
}
