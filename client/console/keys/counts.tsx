import { useEffect } from 'preact/hooks'
import { sendPaced } from '../api/pace.ts'
import { readFolder } from '../api/read.ts'
import { countText } from '../ui/format.ts'
import type { KeyChange } from '../watch/batch.ts'
import { LiveQuery, type Steps } from './live-query.ts'

/** Counts page by page instead of calling `GET /v1/count`, to throttle the work, pause it and show progress. */
async function* countKeys(prefix: string): Steps<number> {
  for (let total = 0, after = ''; ; ) {
    const { reads, last } = await sendPaced(() => readFolder('count', { prefix, after }))
    total += reads
    if (last === null) return total
    after = last
    yield total
  }
}

/** Tracks the key count of each folder that has been displayed. A count includes the keys in subfolders. */
export class Counts {
  readonly #queries = new Map<string, LiveQuery<number>>()
  /**
   * The lengths of the tracked folder names. To find the folders that contain a key, we truncate the key to each length
   * and look up the result.
   */
  readonly #lengths = new Set<number>()

  of(folder: string): LiveQuery<number> {
    const query = this.#queries.get(folder) ?? new LiveQuery(() => countKeys(folder))
    this.#queries.set(folder, query)
    this.#lengths.add(folder.length)
    return query
  }

  update(changes: readonly KeyChange[]): void {
    for (const { key } of changes) {
      for (const length of this.#lengths) this.#queries.get(key.slice(0, length))?.refresh()
    }
  }
}

/** Shows a count such as `1,234 keys`, or `1,000+ keys` while counting is in progress. */
export function KeyCount({ query }: { readonly query: LiveQuery<number> }) {
  useEffect(() => query.show(), [query])
  const count = query.result.value
  if (query.problem.value !== null) return <span class="key-count">not counted</span>
  if (count === null) return null
  return (
    <span class="key-count">{`${countText(count)}${query.isComplete.value ? '' : '+'} ${count === 1 ? 'key' : 'keys'}`}</span>
  )
}
