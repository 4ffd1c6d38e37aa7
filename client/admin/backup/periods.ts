import { type ChangeBatch, ChangeReader, type Coverage, compareCoverage, endBefore, furthest } from './change-file.ts'
import type { Chain, Directory } from './directory.ts'
import { isInFuture } from './series.ts'

/**
 * A part of a cluster's history. Every point of an `exact` period can be restored, including both ends. The
 * transactions of an `approximate` period were recorded as one, and those of a `gap` were not recorded.
 */
export interface Period {
  readonly kind: 'exact' | 'approximate' | 'gap'
  readonly cluster: string
  readonly history: Chain['history']
  readonly from: Coverage
  readonly to: Coverage
}

interface Description {
  readonly periods: readonly Period[]
  /** A message for each file that is damaged or cannot be used. */
  readonly problems: readonly string[]
}

/** Describes what one chain can restore. Passes each batch to `visit`, and stops when `visit` returns false. */
export async function followChain(
  { origin, history, changes, next, backedUpMs, unfinished }: Chain,
  visit = async (_batch: ChangeBatch) => true,
): Promise<Description> {
  const { cluster } = origin
  const reader = new ChangeReader(origin, changes)
  const periods: Period[] = []
  // A backup shows that its revision was still current.
  const extend = (known: Coverage) => furthest(known, { ...known, timeMs: backedUpMs.get(known.revision) ?? 0 })
  let from = reader.coverage
  for await (const batch of reader.batches()) {
    if (batch.merged) {
      const to = { revision: batch.revision, timeMs: batch.timeMs }
      const since = endBefore(extend(batch.since), batch.timeMs)
      periods.push(
        { kind: 'exact', cluster, history, from, to: since },
        { kind: 'approximate', cluster, history, from: since, to },
      )
      from = to
    }
    if (!(await visit(batch))) break
  }
  const { coverage, problems } = reader
  // Without a later backup, the last file may simply not be finished or copied yet.
  if (unfinished !== undefined && coverage.revision < (next?.revision ?? 0))
    problems.push(`${unfinished} is missing or incomplete`)
  periods.push({ kind: 'exact', cluster, history, from, to: extend(coverage) })
  return { periods, problems }
}

/** Describes what a directory can restore, as consecutive periods for each history. `visit` receives each chain's batches. */
export async function describeDirectory(
  { chains, unusable }: Directory,
  visit = async (_batch: ChangeBatch, _history: Chain['history']) => {},
): Promise<Description> {
  const problems = new Set(unusable.map(({ problem }) => problem))
  const histories = new Map<Chain['history'], readonly Period[]>()
  for (const chain of chains) {
    const found = await followChain(chain, async (batch) => {
      await visit(batch, chain.history)
      return true
    })
    for (const problem of found.problems) problems.add(problem)
    histories.set(chain.history, found.periods.concat(histories.get(chain.history) ?? []))
  }
  return { periods: [...histories.values()].flatMap(joinPeriods), problems: [...problems] }
}

function joinPeriods(all: readonly Period[]): readonly Period[] {
  const joined: Period[] = []
  /** The last revision of the approximate periods so far. */
  let mergedUntil = 0
  const merged = all.filter(({ kind }) => kind === 'approximate').sort((a, b) => compareCoverage(b.from, a.from))
  for (const period of all.filter(({ kind }) => kind === 'exact').sort((a, b) => compareCoverage(a.from, b.from))) {
    const last = joined.pop()
    if (last === undefined) joined.push(period)
    else if (period.from.revision <= last.to.revision) joined.push({ ...last, to: furthest(last.to, period.to) })
    else {
      while ((merged.at(-1)?.from.revision ?? Number.POSITIVE_INFINITY) <= last.to.revision)
        mergedUntil = Math.max(mergedUntil, merged.pop()?.to.revision ?? 0)
      const kind = mergedUntil >= period.from.revision ? 'approximate' : 'gap'
      joined.push(last, { ...period, kind, from: last.to, to: period.from }, period)
    }
  }
  return joined
}

/**
 * Selects the chains that can contain a point after the last of `chains` begins, newest first. An earlier chain
 * overlaps with its successor, and may be more detailed or reach further.
 */
export function lastChains(chains: readonly Chain[]): readonly Chain[] {
  const own = chains.filter(({ history }) => history === chains.at(-1)?.history).reverse()
  // The backups of an idle cluster have the same revision and share their change files.
  const recorded = own.filter(({ changes }, index) => changes.length > 0 && changes[0] !== own[index - 1]?.changes[0])
  return [...new Set([...own.slice(0, 1), ...recorded.slice(0, 2)])]
}

/** The latest state in a directory. */
interface End {
  readonly chain: Chain
  readonly coverage: Coverage
  /** Why an even later state may have been recorded, but cannot be restored. */
  readonly problem: string | undefined
}

/** Finds the end of the newest history's last period, without decoding changes. Undefined if there is no backup. */
export async function findEnd({ chains, unusable }: Directory): Promise<End | undefined> {
  let end: End | undefined
  for (const chain of lastChains(chains)) {
    const { coverage, blocker } = await new ChangeReader(chain.origin, chain.changes).skipToEnd()
    if (end === undefined || compareCoverage(coverage, end.coverage) > 0)
      end = { chain, coverage, problem: end?.problem ?? blocker }
  }
  if (end === undefined) return undefined
  const { chain, coverage } = end
  // Without a header, only the name indicates whether a file is recent.
  const isPassed = (ms: number) => ms < coverage.timeMs && chain.changes.some(({ namedMs }) => namedMs >= ms)
  const unread = unusable.find(({ namedMs, number }) => namedMs >= chain.namedMs && (number > 0 || !isPassed(namedMs)))
  // In files without epochs, only the times reveal a rollback of all nodes.
  const rewound = chains.find(
    ({ origin: { timeMs }, history, namedMs }) =>
      history === chain.history &&
      timeMs > coverage.timeMs &&
      namedMs > chain.namedMs &&
      !isInFuture(timeMs, Date.now()),
  )
  const conflict = rewound && `${rewound.path} has a later time but an earlier revision than ${chain.path}`
  return { ...end, problem: end.problem ?? unread?.problem ?? conflict }
}

/** Formats a point as `2026-12-28T14:02:58.931Z (revision 7)`. */
export function pointText({ timeMs, revision }: Coverage): string {
  return `${new Date(timeMs).toISOString()} (revision ${revision})`
}

/** Formats both ends of a period. */
export function periodText({ from, to }: Pick<Period, 'from' | 'to'>): string {
  return `${pointText(from)} to ${pointText({ ...to, timeMs: Math.max(from.timeMs, to.timeMs) })}`
}
