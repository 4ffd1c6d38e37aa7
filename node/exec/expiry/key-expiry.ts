import { orLost, type Value, valueBytes } from '../../../lang/index.ts'
import { lifecycleOf } from '../../../lang/keys.ts'
import type { TimeBudget } from '../../../proto/util/time-budget.ts'
import { assert } from '../../core/assert.ts'
import { LostEntryError, type ReadView, unlessLost } from '../../store/index.ts'
import { IndexWrites } from '../indexes/index-writes.ts'
import type { ExecutorOptions } from '../options.ts'
import type { Layers } from '../pending/layers.ts'
import { Interrupted } from '../pending/metadata-cache.ts'
import { entryBytes } from '../pending/patch-size.ts'
import { markedForDeletion } from './owner-deletion.ts'

/**
 * How far ahead `findExpired` looks, in ms. An idle leader checks for expired keys less often unless a key is about to
 * expire. This value must exceed the interval between idle checks, or keys could be deleted late.
 */
const SOON_MS = 200

/** Expiry is behind if a key is still stored this many ms after its expiry time. */
const BEHIND_MS = 500
/** While expiry is behind, it must delete this many keys for each expiring key that is written, so that it catches up. */
const DELETIONS_PER_WRITE = 1.5

/**
 * Deletes expired keys. Every deletion goes through a decree, so all nodes and readers agree on whether a key exists,
 * and watchers see the deletion.
 *
 * A batch can write more expiring keys than it has the time or the space to delete. While expiry is behind, such writes
 * therefore incur a debt of deletions, and further requests wait until most of the debt is paid.
 */
export class KeyExpiry {
  /**
   * The next decree deletes the keys whose expiry time is at or before this timestamp. Null if no keys have expired.
   */
  #dueMs: number | null = null
  /** The revision at which `findExpired` last ran. Null unless that run confirmed that no key was about to expire. */
  #quietRevision: number | null = null
  /** The keys whose deletion needs a lost entry. Until a pass has reached the last due key, later turns skip them. */
  readonly #skipped = new Set<string>()
  /** The number of deletions that are owed for the writes of earlier batches. Null unless expiry is behind. */
  #debt: number | null = null

  /** Whether the leader should propose a decree to delete expired keys, even if there are no requests. */
  get isDue(): boolean {
    return this.#dueMs !== null
  }

  /** Whether requests must wait for a later batch, because more deletions are owed than one batch performs. */
  isOwedTooMuch(layers: Layers, { expiredMax }: ExecutorOptions): boolean {
    return this.#debt !== null && this.#debt + DELETIONS_PER_WRITE * layers.building.expiring > expiredMax
  }

  /**
   * Checks for expired keys and updates `isDue`. The leader calls this about every 10 ms. `timeMs` comes from the clock
   * that timestamps decrees. Pass null to suspend expiry, e.g. during a restore.
   */
  findExpired(view: ReadView, timeMs: number | null): void {
    const debt = this.#debt
    this.#debt = null
    this.#dueMs = null
    this.#quietRevision = null
    if (timeMs === null || !view.features.has('expiry')) return
    if (!hasExpiring(view, timeMs + SOON_MS)) this.#quietRevision = view.revision
    else if (hasExpiring(view, timeMs)) this.#dueMs = timeMs
    if (this.isDue && hasExpiring(view, timeMs - BEHIND_MS)) this.#debt = debt ?? 0
  }

  /**
   * Returns true if no key is about to expire. The leader can then call `findExpired` less often. Any write could set a
   * short TTL, so we trust the last check only until the revision changes.
   */
  isQuiet(view: ReadView): boolean {
    return !view.features.has('expiry') || view.revision === this.#quietRevision
  }

  /**
   * Deletes expired keys and the keys that they own, as the last transaction of the current batch. Stops when `budget`
   * is spent, and leaves the rest for a later batch.
   *
   * Deleting an owner with many keys can take several batches. Meanwhile, programs that touch those keys must wait (see
   * `owner-deletion.ts`). Returns true if such a deletion has just finished. The caller should then wake the waiting
   * programs.
   */
  delete(layers: Layers, options: ExecutorOptions, budget: TimeBudget): boolean {
    const dueMs = this.#dueMs
    if (this.#debt !== null) this.#debt += DELETIONS_PER_WRITE * layers.building.expiring
    // The store merges chosen decrees in the background. Listing the expired keys would force all pending merges to run
    // now, which could block the event loop. To avoid that, we first clear the backlog in small steps.
    if (dueMs === null || layers.view.mergePending?.(budget.renew()) === false) return false
    this.#dueMs = null
    const { building, markedOwners } = layers
    const revision = building.revision + 1
    const markedBefore = [...markedOwners]
    layers.metadata.resetBudget(options.metadataBytesMax)
    let isInterrupted = false
    try {
      const isComplete = deleteExpired(layers, dueMs, revision, options, budget.renew(), this.#skipped, (count) => {
        if (this.#debt !== null) this.#debt = Math.max(0, this.#debt - count)
      })
      if (isComplete) this.#debt = null
    } catch (error) {
      isInterrupted = error instanceof Interrupted
      if (!isInterrupted && !(error instanceof LostEntryError)) throw error
    }
    if (building.revision === revision) building.count += 1
    // Requests must not wait for deletions that fail even in an empty batch. An interrupted deletion makes progress.
    if (building.count === 0 && !isInterrupted) this.#debt = null
    return markedBefore.some((owner) => !markedOwners.has(owner))
  }
}

/** How long the oldest expired key has been waiting for its deletion at `timeMs`, in ms. 0 if there is none. */
export function expiryLagMs(view: ReadView, timeMs: number): number {
  for (const key of view.expiring(timeMs)) {
    const entry = view.get(key)
    if (entry?.expiresMs !== undefined && lifecycleOf(entry) === 'expiring') return timeMs - entry.expiresMs
  }
  return 0
}

/** Returns whether it has reached the last due key. */
function deleteExpired(
  layers: Layers,
  dueMs: number,
  revision: number,
  options: ExecutorOptions,
  budget: TimeBudget,
  skipped: Set<string>,
  onDeleted: (count: number) => void,
): boolean {
  const { expiredMax } = options
  const { building, view } = layers
  // Scale the deletion limit with the size of the batch, so that expiry keeps up with writes.
  let left = Math.max(expiredMax, 2 * building.count)
  // Skip keys that a pending batch has already deleted or renewed.
  const isOutdated = (key: string): boolean => {
    const changed = layers.changed(key)
    return changed !== undefined && (changed.expiresMs === undefined || changed.expiresMs > dueMs)
  }
  for (const key of view.expiring(dueMs, (each) => skipped.has(each) || isOutdated(each))) {
    const toDelete = unlessLost(
      () => deletionsFor(key, layers, options),
      () => null,
    )
    // An owner must outlive its keys, so its deletion waits until a lost key has been replaced.
    // Programs wait for a marked owner, so it is tried again in every turn, without taking the turn from later keys.
    if (toDelete === null && layers.markedOwners.has(key)) {
      budget.resume()
      continue
    }
    if (toDelete === null) skipped.add(key)
    const count = toDelete === null ? 0 : deleteWithOwned(key, toDelete, layers, revision, options)
    if (count === null) return false
    onDeleted(count)
    left -= count
    if (left <= 0 || budget.charge()) return false
  }
  skipped.clear()
  return true
}

/**
 * Deletes expired keys ahead of their turn, in a new transaction of the current batch. Stops after about `expiredMax`
 * keys. Returns false if the batch is full.
 */
export function deleteKeys(keys: Iterable<string>, layers: Layers, options: ExecutorOptions): boolean {
  const { building } = layers
  const revision = building.revision + 1
  let left = options.expiredMax
  layers.metadata.resetBudget(options.metadataBytesMax)
  try {
    for (const key of keys) {
      const count = deleteWithOwned(key, deletionsFor(key, layers, options), layers, revision, options)
      if (count === null) return false
      left -= count
      if (left <= 0) break
    }
    return true
  } finally {
    if (building.revision === revision) building.count += 1
  }
}

/** The keys to delete, in order, each with its writes to indexes and their total size in a patch. */
type Deletions = Map<string, { readonly upkeep: readonly (readonly [string, Value])[]; readonly bytes: number }>

/**
 * Lists the keys that `key` owns, followed by `key`. An expired key, such as a lease, may own more keys than one decree can
 * delete. In that case, the list omits the expired key, so that a later decree finds it again and finishes the job.
 */
function deletionsFor(key: string, layers: Layers, { ownedMax, batchBytesMax }: ExecutorOptions): Deletions {
  const owned = ownedBy(key, layers, ownedMax)
  const deletions: Deletions = new Map()
  const indexes = new IndexWrites(layers)
  let upkeepBytes = 0
  for (const gone of owned.size <= ownedMax ? owned.add(key) : owned) {
    if (upkeepBytes > batchBytesMax / 4) break
    const isIndexed = layers.indexes.deriverFor(gone) !== undefined
    const upkeep = isIndexed ? [...indexes.deleteRecords([gone])] : []
    const bytes = upkeep.reduce((sum, write) => sum + entryBytes(...write), 0)
    if (isIndexed) upkeepBytes += bytes + valueBytes(layers.replacedEntry(gone)?.value ?? null)
    deletions.set(gone, { upkeep, bytes: bytes + entryBytes(gone, null) })
  }
  return deletions
}

/** Performs the result of `deletionsFor`. Returns the number of deleted keys, or null if the batch is full. */
function deleteWithOwned(
  key: string,
  toDelete: Deletions,
  layers: Layers,
  revision: number,
  { batchBytesMax }: ExecutorOptions,
): number | null {
  const { building } = layers
  let allBytes = 0
  for (const { bytes } of toDelete.values()) allBytes += bytes
  const mayPart = !toDelete.has(key) || (toDelete.size > 1 && allBytes > batchBytesMax / 2)
  if (mayPart && !layers.markedOwners.has(key) && !markOwner(key, layers, revision, batchBytesMax)) return null
  for (const [gone, { upkeep, bytes }] of toDelete) {
    if (building.bytes + (mayPart ? bytes : allBytes) > batchBytesMax) return null
    layers.put(gone, { revision, version: 0, value: null })
    for (const [hidden, value] of upkeep) layers.put(hidden, { revision, version: 0, value })
    building.bytes += bytes
    allBytes -= bytes
    building.revision = revision
  }
  return toDelete.size
}

/**
 * Marks `owner` as being deleted. Returns false if the batch is too full for this write.
 *
 * Deleting all of the owner's keys may take several decrees. Programs must not see a partial deletion, so they wait
 * while the owner is marked. Call this function before deleting any of the keys.
 */
function markOwner(owner: string, layers: Layers, revision: number, batchBytesMax: number): boolean {
  const { building } = layers
  const entry = layers.get(owner)
  assert(entry !== undefined, 'an expiring owner exists', { owner })
  const bytes = entryBytes(owner, entry.value)
  if (building.bytes + bytes > batchBytesMax) return false
  layers.put(owner, { ...markedForDeletion(entry), revision })
  building.bytes += bytes
  building.revision = revision
  return true
}

function hasExpiring(view: ReadView, timeMs: number): boolean {
  for (const _ of view.expiring(timeMs)) return true
  return false
}

/** Returns the keys that `owner` owns. Stops collecting keys once their number exceeds `limit`. */
function ownedBy(owner: string, layers: Layers, limit: number): Set<string> {
  const owned = new Set<string>()
  for (const key of layers.owned?.(owner) ?? []) {
    // A lost key must not keep its owner alive, along with the owner's other keys.
    if (orLost(() => layers.head(key)?.owner) === owner) owned.add(key)
    if (owned.size > limit) break
  }
  return owned
}
