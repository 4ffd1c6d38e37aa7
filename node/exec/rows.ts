import type { Guard, ScanRange } from '../../lang/index.ts'
import type { RowsQuery } from '../../proto/gen/decree/v1/store.ts'
import { PageReader, pageResult, validateQuery } from '../history/index.ts'
import { DamagedRowError } from '../store/index.ts'
import type { Layers } from './layers.ts'
import { OwnerBeingDeleted } from './owner-deletion.ts'
import type { Result } from './requests.ts'
import { lostRowFailure } from './run.ts'

/** Without a history, the state cannot be kept between turns, so a page is read in one step. */
const ENTRIES_MAX = 2_000

/** Reads one page from the leader's latest state. Throws the same errors as `run`. */
export function readRows(layers: Layers, query: RowsQuery, guard: Guard | undefined): Result {
  const rejection = validateQuery(query, guard)
  if (rejection !== null) return rejection
  const page = new PageReader(
    {
      revision: layers.revision,
      markedOwners: () => layers.markedOwners,
      scan: (range: ScanRange) => layers.scan(...range),
    },
    { ...query, limit: Math.min(query.limit, ENTRIES_MAX) },
  )
  try {
    if (page.read(Number.POSITIVE_INFINITY) === 'half deleted') throw new OwnerBeingDeleted()
  } catch (error) {
    if (!(error instanceof DamagedRowError)) throw error
    // A damaged row after the end of the page concerns only the next page.
    if (page.isFull) page.more = true
    else if (error.isLost) return lostRowFailure(error, guard === undefined)
    else throw error
  }
  return pageResult(page, layers.revision, guard)
}
