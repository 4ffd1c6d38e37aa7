import { withComplete, withMerged } from './marks.ts'
import { learnConfig } from './membership.ts'
import type { Step } from './step.ts'
import type { Decree, Marks } from './types.ts'

/** The decree of `slot` is chosen. Merges its patch, unless that has been done. */
export function merge(step: Step, slot: number, decree: Decree): void {
  const { state, rules, options } = step
  if (rules.isMerged(state.marks, slot)) {
    // If the slot arrived in a snapshot, this node has not seen its decree yet. Watches need the latest decree.
    if (slot === state.marks.complete && options.recentSlotsMax > 0) remember(step, slot, decree)
    return
  }
  state.knownChosen = Math.max(state.knownChosen, slot)
  learnFrom(step, decree)
  step.persist({ type: 'merge', slot, decree })
  setMarks(step, withMerged(state.marks, slot))
  remember(step, slot, decree)
}

/** Adopts the configuration that a chosen decree introduces, or else the one under which it was chosen. */
export function learnFrom(step: Step, { header }: Decree): void {
  const { state } = step
  state.settledVersion = Math.max(state.settledVersion, header.config.version)
  learnConfig(step, header.next ?? header.config)
}

/** Records that all patches up to `slot` have been merged by a sync, from sources with floors up to `floor`. */
export function completeUpTo(step: Step, slot: number, floor = 0): void {
  const marks = withComplete(step.state.marks, slot)
  setMarks(step, floor > marks.floor ? { ...marks, floor } : marks)
}

/** Raises the floor as far as is allowed now. */
export function raiseFloor(step: Step): void {
  setMarks(step, step.state.marks)
}

/**
 * Writes the marks if they have changed. The floor rises together with other marks, so under load it costs no extra
 * write.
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

function remember(step: Step, slot: number, decree: Decree): void {
  const { state, options } = step
  if (state.recent.has(slot)) return
  state.recent.set(slot, decree)
  state.recentBytes += decree.body.length
  // Trim rarely and then by half, so that most slots need no `forget`.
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
