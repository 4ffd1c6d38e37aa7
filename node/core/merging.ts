import { withComplete, withMerged } from './marks.ts'
import { learnConfig } from './membership.ts'
import type { Step } from './step.ts'
import type { Decree, Marks } from './types.ts'

/** Merges the patch of the decree that was chosen for `slot`, unless the slot is already merged. */
export function merge(step: Step, slot: number, decree: Decree): void {
  const { state, rules, options } = step
  if (rules.isMerged(state.marks, slot)) {
    // If we caught up from a snapshot, we have this slot's data but not its decree. Cache the decree now, because a
    // watch needs the latest decree to determine the current revision.
    if (slot === state.marks.complete && options.recentSlotsMax > 0) cacheDecree(step, slot, decree)
    return
  }
  state.knownChosen = Math.max(state.knownChosen, slot)
  learnConfigFromDecree(step, decree)
  step.persist({ type: 'merge', slot, decree })
  setMarks(step, withMerged(state.marks, slot))
  cacheDecree(step, slot, decree)
}

/**
 * Learns the cluster's configuration from a chosen decree. The decree was chosen under `header.config`. If the decree
 * changes the configuration, `header.next` is the new one.
 */
export function learnConfigFromDecree(step: Step, { header }: Decree): void {
  const { state } = step
  state.settledVersion = Math.max(state.settledVersion, header.config.version)
  learnConfig(step, header.next ?? header.config)
}

/**
 * Records that our data is up to date through `slot`. The peers that we synced from may have dropped tombstones up to
 * slot `floor`, so we raise our own floor to match.
 */
export function completeUpTo(step: Step, slot: number, floor = 0): void {
  const marks = withComplete(step.state.marks, slot)
  setMarks(step, floor > marks.floor ? { ...marks, floor } : marks)
}

/** Raises the tombstone floor as far as is safe. The floor is the slot up to which tombstones may be dropped. */
export function raiseFloor(step: Step): void {
  setMarks(step, step.state.marks)
}

/**
 * Updates and persists the record of merged slots. If possible, the same write also raises the tombstone floor (see
 * `raiseFloor`).
 */
function setMarks(step: Step, merged: Marks): void {
  const { state, rules } = step
  const floor = rules.floorOf(merged, state.collectable)
  const marks = floor > merged.floor ? { ...merged, floor } : merged
  if (marks === state.marks) return
  state.marks = marks
  step.persist({
    type: 'marks',
    complete: marks.complete,
    from: marks.from,
    applied: marks.applied,
    floor: marks.floor,
  })
}

function cacheDecree(step: Step, slot: number, decree: Decree): void {
  const { state, options } = step
  if (state.recent.has(slot)) return
  state.recent.set(slot, decree)
  state.recentBytes += decree.body.length
  // Trimming the cache costs a write to the store, so wait until the cache is full and then shrink it by half.
  if (state.recent.size <= options.recentSlotsMax && state.recentBytes <= options.recentBytesMax) return
  let through = 0
  for (const old of [...state.recent.keys()].sort((a, b) => a - b)) {
    if (state.recent.size <= options.recentSlotsMax / 2 && state.recentBytes <= options.recentBytesMax / 2) break
    state.recentBytes -= state.recent.get(old)?.body.length ?? 0
    state.recent.delete(old)
    through = old
  }
  step.persist({ type: 'forget', through })
}
