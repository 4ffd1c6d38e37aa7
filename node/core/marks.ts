import type { Marks } from './types.ts'

/** Whether `marks` records `slot` as merged. */
export function covers(marks: Marks, slot: number): boolean {
  return slot <= marks.complete || (marks.from <= slot && slot <= marks.applied)
}

/** Returns the updated marks after `slot` has been merged. */
export function withMerged(marks: Marks, slot: number): Marks {
  if (covers(marks, slot)) return marks
  if (slot === marks.complete + 1) return withComplete(marks, slot)
  // The slot arrived out of order. We track only the highest contiguous range of out-of-order slots (`marks.from` to
  // `marks.applied`). It is safe to forget the others, because the node will merge them again later.
  if (slot === marks.applied + 1) return { ...marks, applied: slot }
  if (slot > marks.applied) return { ...marks, from: slot, applied: slot }
  if (slot === marks.from - 1) return { ...marks, from: slot }
  return marks
}

/** Returns the updated marks after all slots up to `complete` have been merged. */
export function withComplete(marks: Marks, complete: number): Marks {
  if (complete <= marks.complete) return marks
  const joined = marks.from <= complete + 1 ? Math.max(complete, marks.applied) : complete
  const applied = Math.max(marks.applied, joined)
  return { complete: joined, from: applied === joined ? joined + 1 : marks.from, applied, floor: marks.floor }
}
