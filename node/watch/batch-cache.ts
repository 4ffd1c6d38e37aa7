import type { EncodedBatches } from './batch.ts'

/** The cache's size limit. It is enough for all the encoded changes of the largest possible decree. */
const BYTES_MAX = 8 * 1024 * 1024
/** Memory overhead of an entry, in addition to its key and batches. */
const ENTRY_BYTES = 200

/**
 * Caches encoded batches of key changes. All watches on a prefix usually send the same batches, so the cache lets
 * watches share the encoding work, even across gRPC calls.
 */
export class BatchCache {
  #entries = new Map<string, EncodedBatches | null>()
  #bytes = 0

  /**
   * Returns the batches cached under `key`, calling `encode` on a cache miss. A given key must always be used with the
   * same type `T`.
   */
  get<T extends EncodedBatches | null>(key: string, encode: () => T): T {
    const cached = this.#entries.get(key)
    if (cached !== undefined) return cached as T
    if (this.#bytes > BYTES_MAX) this.clear()
    const batches = encode()
    this.#entries.set(key, batches)
    this.#bytes += ENTRY_BYTES + key.length + (batches?.bytes ?? 0)
    return batches
  }

  clear(): void {
    this.#entries = new Map()
    this.#bytes = 0
  }
}
