import type { IndexGap } from '../../../lang/indexes/gaps.ts'
import { hashDefinition } from '../../../lang/indexes/hash.ts'
import type { RecentIndexGap } from '../../../proto/gen/decree/v1/store.ts'

const KEPT_MS = 3_600_000
const GAPS_MAX = 20

/** Remembers the indexes that recently did not apply to a write, for `doctor`. Times are on the monotonic clock. */
export class RecentIndexGaps {
  #gaps: readonly (IndexGap & { readonly atMs: number })[] = []

  add(gap: IndexGap, nowMs: number): void {
    const others = this.#gaps.filter(({ cause, index }) => cause !== gap.cause || index.text !== gap.index.text)
    this.#gaps = [...others, { ...gap, atMs: nowMs }].slice(-GAPS_MAX)
  }

  list(nowMs: number): RecentIndexGap[] {
    return this.#gaps
      .map(({ index, cause, atMs }) => ({
        name: index.name,
        indexHash: hashDefinition(index.text),
        cause,
        agoMs: nowMs - atMs,
      }))
      .filter(({ agoMs }) => agoMs < KEPT_MS)
  }
}
