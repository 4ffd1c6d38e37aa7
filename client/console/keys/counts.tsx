import { useEffect } from 'preact/hooks'
import { isProblem } from '../api/ask.ts'
import { sendPaced } from '../api/pace.ts'
import { readValue } from '../api/read.ts'
import { countText } from '../ui/format.ts'
import type { KeyChange } from '../watch/batch.ts'
import { LiveQuery, type Steps } from './live-query.ts'

/** The maximum number of keys to count per request. Counting this many takes about a millisecond on the leader. */
const KEYS_MAX = 1_000

/**
 * Counts one batch of keys. The console counts in batches instead of calling `GET /v1/count`, so that it can throttle
 * the work, pause it and show progress.
 */
const COUNT = `
entries = scan $prefix after $after limit $limit;
if len(entries) < $limit { return [len(entries), null]; }
return [$limit, entries[$limit - 1][0]];`

async function* countKeys(prefix: string): Steps<number> {
  const parameters = { prefix, after: null as string | null, limit: KEYS_MAX }
  for (let total = 0; ; ) {
    try {
      const [count, last] = await sendPaced(() => readValue<[number, string | null]>(COUNT, parameters))
      total += count
      if (last === null) return total
      parameters.after = last
      parameters.limit = Math.min(KEYS_MAX, Math.ceil(parameters.limit * 1.1))
      yield total
    } catch (error) {
      if (!isProblem(error, 'limit_exceeded') || parameters.limit === 1) throw error
      parameters.limit = Math.ceil(parameters.limit / 8)
    }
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
