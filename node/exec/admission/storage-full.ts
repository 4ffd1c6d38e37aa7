import type { Guard, Value, Written } from '../../../lang/index.ts'
import { isCounter } from '../../../lang/indexes/catalog.ts'
import type { Layers } from '../pending/layers.ts'
import { entryBytes } from '../pending/patch-size.ts'

/** Retry delay when storage is full. It equals the interval at which free space is measured. */
export const STORAGE_FULL_RETRY_MS = 1_000

/**
 * The storage-full check ignores this many bytes of each result. Even a delete records a small result, and deletes must
 * still work when storage is full.
 */
const EXEMPT_RESULT_BYTES = 256

/**
 * Whether a transaction's writes and recorded result need more space than the transaction frees. Ignores tombstones, and
 * counters, which must not prevent a deletion.
 *
 * If the caller may not read a value, we pretend that overwriting it frees nothing. Otherwise the caller could learn
 * the value's size by testing which overwrites succeed when storage is full.
 */
export function increasesStoredSize(
  writes: ReadonlyMap<string, Written>,
  resultBytes: number,
  layers: Layers,
  guard?: Guard,
): boolean {
  let more = Math.max(0, resultBytes - EXEMPT_RESULT_BYTES)
  for (const [key, { value }] of writes) {
    if (isCounter(key)) continue
    const before = guard?.mayRead(key) === false ? null : (layers.replacedEntry(key)?.value ?? null)
    more += storedBytes(key, value) - storedBytes(key, before)
  }
  return more > 0
}

function storedBytes(key: string, value: Value): number {
  return value === null ? 0 : entryBytes(key, value)
}
