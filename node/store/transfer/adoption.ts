import { StoreError } from '../errors.ts'
import { readState, stateChange } from '../format/node-state.ts'
import { ACCEPTED_KEY } from '../recent-decrees.ts'
import type { RowChange, Tables } from '../tables.ts'

/**
 * Returns the commit that turns another member's tables into this node's. The node takes the facts that describe the
 * rows. It keeps its own identity, configuration, promise and log, and drops the other member's vote.
 */
export function adoptionOf(theirs: Pick<Tables, 'place' | 'get'>, ours: Tables): readonly RowChange[] {
  const { state: source } = readState(theirs, theirs.place)
  const { state: own, log } = readState(ours, ours.place)
  if (log === null || source.config?.cluster !== own.config?.cluster || source.marks.complete === 0)
    throw new StoreError('unusable', `the files in ${theirs.place} contain no data of this cluster.`)
  if (source.damaged.length > 0) throw new StoreError('corrupt', `the files in ${theirs.place} have lost entries.`)
  const { marks, sync, revision, timeMs, features, collectedRevision, newestSlot } = source
  const state = { ...own, marks, sync, revision, timeMs, features, collectedRevision, newestSlot }
  return [{ table: 'journal', key: ACCEPTED_KEY, value: null }, stateChange(state, null, log)]
}
