import type { Coverage } from './change-file.ts'
import type { Chain } from './directory.ts'
import { lastChains } from './periods.ts'

/** A time or a revision. */
export type Point = Date | bigint | number

/** The time in a backup's name. As a point, it selects that backup, whose snapshot was taken slightly later. */
export class BackupTime extends Date {}

/** How far a state is after a point, in the point's unit. Negative if the state is earlier. */
export function distanceFrom(point: Point, { revision, timeMs }: Coverage): number {
  return (point instanceof Date ? timeMs : revision) - Number(point)
}

/** Where a cluster's files end. `isUnused` means that the cluster was not restored, and that no keys were found. */
export type ClusterEnd = Coverage & { readonly isUnused: boolean; readonly isDamaged: boolean }

/** The chains of one cluster that may contain the state at `at`, or else its latest state. */
interface Candidate {
  readonly chains: readonly Chain[]
  readonly at?: Point
}

/**
 * Selects the chains for a point, or for the latest state. If several candidates contain the state, only the operator
 * can choose. `ends` is needed only for the latest state of several clusters.
 */
export function selectChains(
  all: readonly Chain[],
  at?: Point,
  ends?: ReadonlyMap<string, ClusterEnd>,
): readonly Candidate[] {
  const named = at instanceof BackupTime && all.find(({ namedMs }) => namedMs === at.getTime())
  if (named) return [{ chains: [named], at: named.origin.revision }]
  // The revisions of different clusters are unrelated.
  const clusters = [...new Set(all.map(({ origin }) => origin.cluster))]
  const chainsOf = (cluster: string) =>
    all.filter(({ origin }) => origin.cluster === cluster && (at === undefined || distanceFrom(at, origin) <= 0))
  if (at !== undefined) return clusters.map((cluster) => ({ chains: lastChains(chainsOf(cluster)), at }))

  // A restored cluster supersedes its source, and the earlier clusters that the operator passed over for that source.
  const isSuperseded = (cluster: string, index: number) =>
    clusters.some((successor, successorIndex) => {
      const first = chainsOf(successor).find(({ restoredFrom }) =>
        clusters.slice(index, successorIndex).includes(restoredFrom?.cluster ?? ''),
      )
      const end = ends?.get(cluster)
      // Damage hides how long a cluster was in use.
      if (first === undefined || end === undefined || end.isDamaged) return false
      const isUnchanged = first.restoredFrom?.cluster === cluster && end.revision <= first.restoredFrom.revision
      // If both clusters were in use at the same time, the restore may have been a test.
      return isUnchanged || end.timeMs <= Math.max(first.namedMs, first.origin.timeMs)
    })
  const left = clusters.filter((cluster, index) => !ends?.get(cluster)?.isUnused && !isSuperseded(cluster, index))
  return (left.length > 0 ? left : clusters.slice(-1)).map((cluster) => ({ chains: chainsOf(cluster) }))
}
