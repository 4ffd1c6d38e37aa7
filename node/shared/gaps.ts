import type { ScanRange } from '../../lang/index.ts'
import { endOfScan, maxKey } from '../../lang/keys.ts'
import { compareKeys } from '../../lang/values.ts'
import type { Keyed } from './merge-scans.ts'
import { lastUpTo, successorKey } from './sorted-keys.ts'

/** A key range without live keys: from `from` (inclusive) to `to` (exclusive). */
interface Gap {
  readonly from: string
  readonly to: string
  /** The number of deleted keys found in the range. Later scans skip these keys. */
  readonly dead: number
}

/**
 * The minimum number of consecutive deleted keys for recording a gap. Skipping a gap requires restarting the scan,
 * which is not worthwhile for just a few keys.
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
  #gaps: Gap[] = []

  /** Splits the gap that contains `key`, if any. Call this whenever a value is written to `key`. */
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

  /** The first key at or after `from` that may be live. */
  skip(from: string): string {
    const gap = this.#gaps.length === 0 ? undefined : this.#gaps[this.#indexOf(from)]
    return gap === undefined ? from : maxKey(gap.to, from)
  }

  /**
   * Returns where a reverse scan should continue. If `to` lies in a gap, this is the start of the gap. Otherwise, it is
   * `to` itself.
   */
  skipBack(to: string): string {
    const gap = this.#gaps.length === 0 ? undefined : this.#gaps[this.#indexOf(to)]
    return gap === undefined || compareKeys(gap.to, to) < 0 ? to : gap.from
  }

  /** Records a gap from `from` (inclusive) to `to` (exclusive). `dead` is the number of deleted keys in the gap. */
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
 * Yields the live entries in the range, in key order or in reverse. Uses `gaps` to skip known runs of deleted keys, and
 * adds newly found runs to it. The `open` callback scans a subrange. It must also yield deleted keys, with undefined as
 * their value.
 */
export function* scanLive<T>(
  gaps: Gaps,
  [prefix, first, end = '', isReverse = false]: ScanRange,
  open: (range: ScanRange) => Iterable<Keyed<T | undefined>>,
): IterableIterator<Keyed<T>> {
  const skip = (key: string): string => (isReverse ? gaps.skipBack(key) : gaps.skip(key))
  // `empty` marks the start of the current gap: there is no live key between it and the scan position.
  let empty = isReverse ? endOfScan(prefix, end) : maxKey(prefix, first)
  const add = (key: string, dead: number): void => {
    if (dead === 0) return
    if (isReverse) gaps.add(key, empty, dead)
    else gaps.add(empty, key, dead)
  }
  const begin = empty
  let next: string | null = skip(begin)
  // A reverse scan is finished when it reaches the empty key, which sorts before all other keys.
  while (next !== null && !(isReverse && next === '')) {
    let dead = 0
    let last = ''
    const start: string = next
    next = null
    for (const [key, value] of open(
      isReverse ? [prefix, first, start === begin ? end : start, true] : [prefix, start, end],
    )) {
      if (value !== undefined) {
        add(isReverse ? successorKey(key) : key, dead)
        dead = 0
        yield [key, value]
        empty = isReverse ? key : successorKey(key)
        continue
      }
      dead += 1
      last = key
      const living = dead === 1 ? skip(key) : key
      if (living === key) continue
      next = living
      break
    }
    add(isReverse ? last : successorKey(last), dead)
  }
}
