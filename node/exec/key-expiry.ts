import type { ReadView } from '../store/index.ts'
import type { Layers } from './layers.ts'
import type { ExecutorOptions } from './options.ts'
import { entryBytes } from './size.ts'

/** Longer than a quiet leader waits for its next look, ms. */
const SOON_MS = 200

/**
 * Deletes the keys that have expired. Only decrees do that, so all nodes and all readers agree on whether a key exists, and
 * watches see the deletion.
 */
export class KeyExpiry {
  /** The next decree deletes the keys that have expired by this time; null: none have. */
  #dueMs: number | null = null
  /** The revision of the view in which no key was to expire soon; null: some may. */
  #quietRevision: number | null = null

  /** Whether a decree should delete keys even if there are no requests. */
  get isDue(): boolean {
    return this.#dueMs !== null
  }

  /**
   * Looks for expired keys. The leader calls it about every 10 ms. `timeMs`: the time of decrees; null: no key may expire
   * at present.
   */
  look(view: ReadView, timeMs: number | null): void {
    this.#dueMs = null
    this.#quietRevision = null
    if (timeMs === null || !view.expires) return
    if (!hasExpiring(view, timeMs + SOON_MS)) this.#quietRevision = view.revision
    else if (hasExpiring(view, timeMs)) this.#dueMs = timeMs
  }

  /** Whether no key expires soon after the latest `look`. */
  isQuiet(view: ReadView): boolean {
    return !view.expires || view.revision === this.#quietRevision
  }

  /** Deletes expired keys, and those that they own, in the layer being built, as one transaction after all others. */
  delete(layers: Layers, { expiredMax, ownedMax, batchBytesMax }: ExecutorOptions): void {
    const dueMs = this.#dueMs
    if (dueMs === null) return
    this.#dueMs = null
    const { building, view } = layers
    const revision = building.revision + 1
    // More than the batch can have written, so that expired keys cannot accumulate.
    let left = Math.max(expiredMax, 2 * building.count)
    search: for (const key of view.expiring(dueMs)) {
      // A layer may have deleted the key already, or given it more time.
      const expiresMs = layers.get(key)?.expiresMs
      if (expiresMs === undefined || expiresMs > dueMs) continue
      const ending = ownedBy(key, layers, ownedMax)
      // The owner comes last: if they need several decrees, it stays due until all others are gone.
      if (ending.size <= ownedMax) ending.add(key)
      let allBytes = 0
      for (const each of ending) allBytes += entryBytes(each, null)
      const mayPart = allBytes > batchBytesMax / 2
      for (const gone of ending) {
        const bytes = entryBytes(gone, null)
        if (building.bytes + (mayPart ? bytes : allBytes) > batchBytesMax) break search
        layers.put(gone, { revision, version: 0, value: null })
        building.bytes += bytes
        allBytes -= bytes
        building.revision = revision
        left -= 1
      }
      if (left <= 0) break
    }
    if (building.revision === revision) building.count += 1
  }
}

function hasExpiring(view: ReadView, timeMs: number): boolean {
  for (const _ of view.expiring(timeMs)) return true
  return false
}

/** The keys that it owns, or some of them if there are more than `most`. */
function ownedBy(owner: string, layers: Layers, most: number): Set<string> {
  const owned = new Set<string>()
  for (const key of layers.owned?.(owner) ?? []) {
    if (layers.get(key)?.owner === owner) owned.add(key)
    if (owned.size > most) break
  }
  return owned
}
