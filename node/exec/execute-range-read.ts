import type { Guard, ScanRange } from '../../lang/index.ts'
import { maxKey } from '../../lang/keys.ts'
import { costs } from '../../lang/limits.ts'
import type { RowsQuery } from '../../proto/gen/decree/v1/store.ts'
import { EXECUTOR_RANGES_MAX, type Page, PageReader, pageResult, validateQuery } from '../history/index.ts'
import { successorKey } from '../shared/sorted-keys.ts'
import { LostEntryError } from '../store/index.ts'
import { MoreOverdue, mayHaveOverdue, withoutOverdue } from './expiry/overdue-keys.ts'
import { OwnerBeingDeleted } from './expiry/owner-deletion.ts'
import type { ExecutionContext } from './host.ts'
import type { Layers } from './pending/layers.ts'
import { Interrupted } from './pending/metadata-cache.ts'
import { lostRowFailure } from './programs/run-program.ts'
import type { Request, Result } from './requests.ts'

/** Without a history, the state cannot be kept between turns, so a page is read in one step. */
const ENTRIES_MAX = 2_000

/** How far `deleteOverdue` has come with a query. */
interface Progress {
  /** The progress is void in a later term, because the deletions may have been lost. */
  readonly layers: Layers
  readonly timeMs: number
  /** The index of the first range that may be unfinished, and the next key. */
  readonly index: number
  readonly from: string
}

const progress = new WeakMap<RowsQuery, Progress>()

/**
 * Reads one page from the leader's latest state. A query with `needsHistory` only prepares a read from a node's
 * history, and its result has no rows. Throws the same errors as `run`.
 */
export function readRows(
  layers: Layers,
  request: Request,
  query: RowsQuery,
  guard: Guard | undefined,
  context: ExecutionContext,
): Result {
  const rejection = validateQuery(query, guard)
  if (rejection !== null) return rejection
  const timeMs = context.timeMs(layers.building.timeMs)
  try {
    if (!query.needsHistory) {
      const page = readPage(layers, query, timeMs, context)
      context.charge(request, costOf(page))
      return pageResult(page, layers.revision, guard)
    }
    deleteOverdue(layers, query, timeMs, context)
    return { type: 'committed', revision: layers.revision, reads: new Map(), value: null, complete: true }
  } catch (error) {
    if (error instanceof LostEntryError) return lostRowFailure(error, guard === undefined)
    throw error
  }
}

function readPage(layers: Layers, query: RowsQuery, timeMs: number, context: ExecutionContext): Page {
  return withoutOverdue(layers, timeMs, context, (overdue) => {
    const page = new PageReader(
      {
        revision: layers.revision,
        markedOwners: () => layers.markedOwners,
        scan: (range: ScanRange) => {
          const entries = layers.scan(...range)
          return overdue?.skip(entries) ?? entries
        },
      },
      { ...query, limit: Math.min(query.limit, ENTRIES_MAX) },
    )
    try {
      if (page.read(Number.POSITIVE_INFINITY) === 'half deleted') throw new OwnerBeingDeleted()
    } catch (error) {
      // A lost entry after the end of the page concerns only the next page.
      if (!(error instanceof LostEntryError && page.isFull)) throw error
      page.more = true
    }
    return page
  })
}

/**
 * Deletes the keys in the query's ranges that were overdue at the first attempt. The query's limit is ignored, because
 * its later pages show the same revision. Reads one page per attempt, and throws `Interrupted` if more remain.
 */
function deleteOverdue(layers: Layers, query: RowsQuery, nowMs: number, context: ExecutionContext): void {
  const saved = progress.get(query)
  const { timeMs, index, from } = saved?.layers === layers ? saved : { timeMs: nowMs, index: 0, from: '' }
  if (query.ranges.length === 0 || !mayHaveOverdue(layers, timeMs, context)) return
  const end = index + EXECUTOR_RANGES_MAX
  const ranges = query.ranges.slice(index, end).map((range) => ({ ...range, from: maxKey(range.from, from) }))
  const step = { ...query, ranges, limit: ENTRIES_MAX, keysOnly: true, reverse: false, count: false }
  const { revision } = layers
  const { entries, more } = readPage(layers, step, timeMs, context)
  if (!more && end >= query.ranges.length) return
  const [last] = entries.at(-1) ?? []
  const next = last === undefined ? from : successorKey(last)
  progress.set(query, { layers, timeMs, index: more ? index : end, from: next })
  throw layers.revision === revision ? new Interrupted() : new MoreOverdue()
}

/** About the cost of a program that scans and returns the same entries. */
function costOf({ entries, bytes }: Page): number {
  return costs.scan + costs.entry * entries.length + Math.floor(bytes / costs.bytesPerUnit)
}
