import type { ScanRange } from '../../lang/index.ts'
import { endOfScan, maxKey } from '../../lang/keys.ts'
import { compareKeys } from '../../lang/value-operations.ts'
import type { Keyed } from './merge-scans.ts'
import { lastUpTo, successorKey } from './sorted-keys.ts'

/** A key range `[from, to)` that contains no live keys. */
export interface Gap {
  readonly from: string
  readonly to: string
  /** The number of deleted keys found in the range. Later scans skip these keys. */
  readonly dead: number
}

/**
 * A new gap is recorded only if it contains at least this many deleted keys. Smaller gaps are not worth skipping,
 * because each skip restarts the scan.
 */
const GAP_KEYS_MIN = 16
/**
 * Maximum number of gaps. When it is exceeded, half of the gaps are evicted, starting with those that contain the
 * fewest deleted keys.
 */
const GAPS_MAX = 2_000

/**
 * Remembers key ranges in which scans found only deleted keys, so that later scans skip them. A gap stays valid until a
 * key in it is written.
 */
export class Gaps {
  /** Sorted by key; gaps neither overlap nor touch. */
  #gaps: Gap[]

  /** `gaps` is the `all` of an earlier instance. */
  constructor(gaps: readonly Gap[] = []) {
    this.#gaps = [...gaps]
  }

  get all(): readonly Gap[] {
    return this.#gaps
  }

  /** Removes `key` from its gap, if any. Call this whenever `key` gets a value, or scans would keep skipping it. */
  fill(key: string): void {
    if (this.#gaps.length === 0) return
    const index = this.#indexOf(key)
    const gap = this.#gaps[index]
    if (gap === undefined || compareKeys(gap.to, key) <= 0) return
    // The positions of the deleted keys within the gap are unknown, so assume that half lie on each side of the split.
    const dead = gap.dead / 2
    const parts = [
      { from: gap.from, to: key, dead },
      { from: successorKey(key), to: gap.to, dead },
    ]
    this.#gaps.splice(index, 1, ...parts.filter(({ from, to }) => compareKeys(from, to) < 0))
    if (this.#gaps.length > GAPS_MAX) this.#evictSmallest()
  }

  /**
   * Advances a forward scan past a gap. Returns the end of the gap that contains `from`, or `from` itself if no gap
   * contains it.
   */
  skip(from: string): string {
    const gap = this.#gaps.length === 0 ? undefined : this.#gaps[this.#indexOf(from)]
    return gap === undefined ? from : maxKey(gap.to, from)
  }

  /**
   * Moves a reverse scan past a gap. `to` is the scan's exclusive upper bound. If `to` lies within a gap or at its end,
   * returns the start of that gap. Otherwise, returns `to`.
   */
  skipBack(to: string): string {
    const gap = this.#gaps.length === 0 ? undefined : this.#gaps[this.#indexOf(to)]
    return gap === undefined || compareKeys(gap.to, to) < 0 ? to : gap.from
  }

  /** Records the range `[from, to)` as a gap. `dead` is the number of deleted keys in the gap. */
  add(from: string, to: string, dead: number): void {
    let index = this.#indexOf(from)
    if (index < 0 || compareKeys(this.#gaps[index]?.to ?? '', from) < 0) index += 1
    let end = index
    let joined: Gap = { from, to, dead }
    for (let gap = this.#gaps[end]; gap !== undefined && compareKeys(gap.from, to) <= 0; gap = this.#gaps[end]) {
      const first = compareKeys(gap.from, joined.from) < 0 ? gap.from : joined.from
      joined = { from: first, to: maxKey(gap.to, joined.to), dead: gap.dead + joined.dead }
      end += 1
    }
    if (end === index && dead < GAP_KEYS_MIN) return
    this.#gaps.splice(index, end - index, joined)
    if (this.#gaps.length > GAPS_MAX) this.#evictSmallest()
  }

  #evictSmallest(): void {
    const sizes = this.#gaps.map(({ dead }) => dead).sort((a, b) => b - a)
    const least = sizes[GAPS_MAX / 2] ?? 0
    this.#gaps = this.#gaps.filter(({ dead }) => dead > least)
  }

  /** Index of the last gap that begins at or before `key`; -1 if there is none. */
  #indexOf(key: string): number {
    return lastUpTo(this.#gaps, ({ from }) => from, key)
  }
}

/**
 * Yields the live entries in the range, in key order or in reverse. The scan skips the runs of deleted keys that are
 * recorded in `gaps`, and records any new runs that it finds.
 *
 * The `open` callback must yield every key in a given subrange, using undefined as the value of a deleted key.
 */
export function* scanLive<T>(
  gaps: Gaps,
  [prefix, first, end = '', isReverse = false]: ScanRange,
  open: (range: ScanRange) => Iterable<Keyed<T | undefined>>,
): IterableIterator<Keyed<T>> {
  const skip = (key: string): string => (isReverse ? gaps.skipBack(key) : gaps.skip(key))
  const begin = isReverse ? endOfScan(prefix, end) : maxKey(prefix, first)
  // The live key before the current run of deleted keys, if any.
  let previous: string | null = null
  const add = (key: string, dead: number): void => {
    if (isReverse) gaps.add(key, previous ?? begin, dead)
    else gaps.add(previous === null ? begin : successorKey(previous), key, dead)
  }
  let next: string | null = skip(begin)
  // A reverse scan is finished when it reaches the empty key, which sorts before all other keys.
  while (next !== null && !(isReverse && next === '')) {
    let dead = 0
    let last = ''
    const start: string = next
    next = null
    for (const found of open(isReverse ? [prefix, first, start === begin ? end : start, true] : [prefix, start, end])) {
      const key = found[0]
      if (found[1] !== undefined) {
        if (dead > 0) add(isReverse ? successorKey(key) : key, dead)
        dead = 0
        yield found as Keyed<T>
        previous = key
        continue
      }
      dead += 1
      last = key
      const living = dead === 1 ? skip(key) : key
      if (living === key) continue
      next = living
      break
    }
    if (dead > 0) add(isReverse ? last : successorKey(last), dead)
  }
}
