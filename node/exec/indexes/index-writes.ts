import { orLost, type Value } from '../../../lang/index.ts'
import { groupOf, type Stored, writeCounted } from '../../../lang/indexes/counters.ts'
import type { Index } from '../../../lang/indexes/entries.ts'
import { StoreError } from '../../store/index.ts'
import type { Layers } from '../pending/layers.ts'

/** A new value for an entry. Null deletes the entry. */
type EntryChange = readonly [index: Index, entry: string, value: Value]

/**
 * Plans the writes to indexes that happen outside programs. Each result builds on the earlier ones, so the caller must
 * apply them in order and before any other write, but can stop after any of them.
 */
export class IndexWrites {
  readonly #layers: Layers
  readonly #planned = new Map<string, Value>()

  constructor(layers: Layers) {
    this.#layers = layers
  }

  /** Returns the writes to the entries and to their counters. */
  change(changes: readonly EntryChange[]): ReadonlyMap<string, Value> {
    const stored = readStored(
      this.#layers,
      changes.flatMap(([index, entry, value]) => {
        if (index.definition.count !== undefined) return [entry, index.counterPrefix + groupOf(index, entry)]
        // An entry that a build has not written yet needs no tombstone.
        return value === null && index.state !== 'ready' ? entry : []
      }),
    )
    const writes = new Map<string, Value>()
    const read = (key: string) => (this.#planned.has(key) ? this.#planned : stored).get(key) ?? null
    const write = (key: string, value: Value) => {
      this.#planned.set(key, value)
      writes.set(key, value)
    }
    for (const [index, entry, value] of changes) {
      if (index.definition.count !== undefined) writeCounted({ read, write }, index, entry, value)
      else if (stored.get(entry) !== value) writes.set(entry, value)
    }
    return writes
  }

  /** Returns the writes that accompany the deletion of the records. The entries of a lost record are unknown. */
  deleteRecords(keys: readonly string[]): ReadonlyMap<string, Value> {
    const layers = this.#layers
    const deletions = readAll(keys, (key) => {
      const entries = layers.indexes.deriverFor(key)?.(layers.replacedEntry(key)?.value ?? null).entries ?? []
      // A unique entry belongs to another record if a build has not reached this one, or if the value of a deleted owner has been reused.
      const own = [...entries].filter(
        ([entry, index]) => !index.definition.isUnique || layers.replacedEntry(entry)?.value === key,
      )
      return own.map(([entry, index]): EntryChange => [index, entry, null])
    })
    return this.change([...deletions.values()].flat())
  }
}

function readStored(layers: Layers, keys: readonly string[]): ReadonlyMap<string, Stored> {
  return readAll(keys, (key) => orLost(() => layers.get(key)?.value ?? null))
}

/** Calls `read` for every key before it throws a StoreError, so that an SQL store fetches the keys together. */
export function readAll<T>(keys: readonly string[], read: (key: string) => T): Map<string, T> {
  const found = new Map<string, T>()
  let failure: StoreError | undefined
  for (const key of new Set(keys)) {
    try {
      found.set(key, read(key))
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      failure ??= error
    }
  }
  if (failure !== undefined) throw failure
  return found
}
