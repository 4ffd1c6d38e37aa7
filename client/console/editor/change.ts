/**
 * Returns the smallest single edit that turns `before` into `after`. Unlike replacing the whole text, this preserves
 * the cursor position where possible.
 */
export function changeBetween(before: string, after: string) {
  const shorter = Math.min(before.length, after.length)
  let same = 0
  while (same < shorter && before[same] === after[same]) same += 1
  let end = 0
  while (end < shorter - same && before.at(-1 - end) === after.at(-1 - end)) end += 1
  return { from: same, to: before.length - end, insert: after.slice(same, after.length - end) }
}
