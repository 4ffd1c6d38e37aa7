import type { WatchOptions } from './options.ts'
import type { RecentChanges } from './recent-changes.ts'
import type { WatchedRows } from './rows.ts'

/** The state of a `WatchHub` from which watches build their batches. */
export interface HubState {
  readonly options: WatchOptions
  readonly recent: RecentChanges
  readonly rows: WatchedRows
  readonly ticks: number
  /** The highest slot whose changes may already be visible in `rows`. */
  readonly shown: number
}
