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

type History = Chain['history']

/** Where a history's files end, in real time. `isUnused` means that it was not restored, and that no keys were found. */
export type HistoryEnd = Coverage & { readonly isUnused: boolean; readonly isDamaged: boolean }

/** The chains of one history that may contain the state at `at`, or else its latest state. */
interface Candidate {
  readonly chains: readonly Chain[]
  readonly at?: Point
}

/**
 * Selects the chains for a point, or for the latest state. If several candidates contain the state, only the operator
 * can choose. `ends` is needed only for the latest state of several histories.
 */
export function selectChains(
  all: readonly Chain[],
  at?: Point,
  ends?: ReadonlyMap<History, HistoryEnd>,
): readonly Candidate[] {
  const named = at instanceof BackupTime && all.find(({ namedMs }) => namedMs === at.getTime())
  if (named) return [{ chains: [named], at: named.origin.revision }]
  // The revisions of different histories are unrelated.
  const clusterByHistory = new Map(all.map(({ history, origin }) => [history, origin.cluster]))
  const histories = [...clusterByHistory.keys()]
  const clusters = [...clusterByHistory.values()]
  const chainsOf = (history: History) =>
    all.filter((chain) => chain.history === history && (at === undefined || distanceFrom(at, chain.origin) <= 0))
  if (at !== undefined) return histories.map((history) => ({ chains: lastChains(chainsOf(history)), at }))

  // A restored or rolled-back history supersedes its source, and the earlier ones that the operator passed over for it.
  const isSuperseded = (history: History, index: number) =>
    histories.some((successor, successorIndex) => {
      const sources = clusters.slice(index, successorIndex)
      const first = chainsOf(successor).find(
        ({ origin, restoredFrom }) => sources.includes(origin.cluster) || sources.includes(restoredFrom?.cluster ?? ''),
      )
      const end = ends?.get(history)
      // Damage hides how long a history was in use.
      if (first === undefined || end === undefined || end.isDamaged) return false
      const { cluster, revision } = first.restoredFrom ?? { cluster: '', revision: 0 }
      const isSource = clusters.indexOf(cluster) === index && clusters.lastIndexOf(cluster) === index
      const beganMs = Math.max(first.namedMs, first.origin.timeMs - (first.timeAheadMs ?? 0))
      // If both were in use at the same time, the successor may have been a test.
      return (isSource && end.revision <= revision) || end.timeMs <= beganMs
    })
  const left = histories.filter((history, index) => !ends?.get(history)?.isUnused && !isSuperseded(history, index))
  return (left.length > 0 ? left : histories.slice(-1)).map((history) => ({ chains: chainsOf(history) }))
}
