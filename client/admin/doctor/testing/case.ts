import type { HeldStatus } from '../../../../proto/gen/decree/v1/store.ts'
import type { Series } from '../../backup/freshness.ts'
import type { ServerStatus } from '../../fetch-status.ts'
import type { FindingCode } from '../finding.ts'
import type { View } from '../view.ts'
import { DEFAULT_STORAGE_STATUS, idOf } from './statuses.ts'

/** An address outside the cluster. */
export const D = '10.0.0.4:50051'
export const DOWN = { why: 'connection refused', isStopped: true }
/** Peers that have been silent for 150 s. */
export const silent = (...addresses: readonly string[]) =>
  addresses.map((address) => ({ address, silentMs: 150_000, roundTripMs: 0.4 }))
/** Storage statistics for a node that retains tombstones. */
export const WITH_TOMBSTONES: HeldStatus = { ...DEFAULT_STORAGE_STATUS, tombstones: 12_345 }
/**
 * Returns the status fields of a leader that is adding node `D` to the cluster. `sinceMs` is how long ago the change
 * began.
 */
export const added = (sinceMs: number) => ({
  change: { add: { id: idOf(D), address: D }, remove: undefined, timeMs: Date.now() - sinceMs },
})

/** A cluster state and the exact findings expected for it. */
export interface Case {
  readonly servers: readonly ServerStatus[]
  /** The servers' statuses about a second earlier. Defaults to `servers`. */
  readonly before?: readonly ServerStatus[]
  readonly backups?: Series
  readonly indexes?: View['indexes']
  /** Fragments that the finding's text must contain. */
  readonly fragments: readonly (string | RegExp)[]
  readonly nodes: readonly string[]
  readonly commands?: readonly (string | RegExp)[]
  /** The codes of any findings expected in addition to the finding under test. */
  readonly also?: readonly FindingCode[]
}
