export interface DiffLine {
  /** A `gap` stands for unchanged lines that are left out. */
  readonly type: 'same' | 'removed' | 'added' | 'gap'
  readonly text: string
}

/** The number of unchanged lines to show before and after each change. */
const CONTEXT_LINES = 1
/**
 * To stay fast, the diff looks at most this many lines ahead for a match. If it finds none, all remaining lines count
 * as changed.
 */
const DISTANCE_MAX = 1_000

/** Compares two texts line by line. The diff is empty if the texts are equal, and is not guaranteed to be minimal. */
export function diffLines(before: string, after: string): readonly DiffLine[] {
  if (before === after) return []
  const old = before.split('\n')
  const now = after.split('\n')
  const lines: DiffLine[] = []
  let i = 0
  let j = 0
  while (i < old.length || j < now.length) {
    const [nextI, nextJ] = nearestMatch(old, now, i, j)
    for (const text of old.slice(i, nextI)) lines.push({ type: 'removed', text })
    for (const text of now.slice(j, nextJ)) lines.push({ type: 'added', text })
    const text = old[nextI]
    if (text !== undefined) lines.push({ type: 'same', text })
    i = nextI + 1
    j = nextJ + 1
  }
  const isShown = (at: number) =>
    lines.slice(Math.max(0, at - CONTEXT_LINES), at + CONTEXT_LINES + 1).some(({ type }) => type !== 'same')
  return lines.flatMap((line, at) =>
    isShown(at) ? line : at === 0 || isShown(at - 1) ? { type: 'gap', text: '…' } : [],
  )
}

/**
 * Finds the next line that both texts share, and returns its index in each text. If the search fails, returns each
 * text's line count.
 */
function nearestMatch(old: readonly string[], now: readonly string[], i: number, j: number): [number, number] {
  for (let distance = 0; distance <= DISTANCE_MAX; distance++) {
    for (let removed = 0; removed <= distance && i + removed < old.length; removed++) {
      if (old[i + removed] === now[j + distance - removed]) return [i + removed, j + distance - removed]
    }
  }
  return [old.length, now.length]
}
