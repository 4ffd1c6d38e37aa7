import type { ProgramView, ViewEntry, Written } from '../../lang/runtime/run.ts'
import { naiveScan, ownedBy } from '../../lang/testing/scanned.ts'
import type { Value } from '../../lang/value.ts'
import { compareStrings, mapOf } from './naive-values.ts'

/** The store state that a program runs against: the revision, and an entry for every key that was ever written. */
export interface State {
  readonly revision: number
  /** The entries by key. A deleted key has an entry whose value is null (a tombstone). */
  readonly entries: ReadonlyMap<string, ViewEntry>
}

/** Whether a key is one of those that the production interpreter keeps for itself. */
export function isHidden(key: string): boolean {
  return key.startsWith('\0')
}

/** Adapts a state to the view that the production interpreter expects. */
export function viewOf({ revision, entries }: State): ProgramView {
  const owned = (owner: string, from?: string) => ownedBy(entries, owner, from)
  return { revision, get: (key) => entries.get(key), scan: (...range) => naiveScan(entries, ...range), owned }
}

/**
 * The fields that determine when an entry is deleted automatically. An entry with no expiry time and no owner is
 * permanent.
 */
export type Lifetime = Pick<ViewEntry, 'expiresMs' | 'owner'>

/** A running program's view of the store. Writes are applied to a copy of the initial state. */
export class NaiveStore {
  readonly #before: State
  readonly #now: Map<string, ViewEntry>
  readonly #touched = new Set<string>()

  constructor(before: State) {
    this.#before = before
    this.#now = new Map([...before.entries].filter(([key, { value }]) => value !== null && !isHidden(key)))
  }

  get(key: string): ViewEntry | undefined {
    return this.#now.get(key)
  }

  put(key: string, value: Value, end: Lifetime = {}): void {
    this.#touched.add(key)
    const old = this.#now.get(key)
    if (value === null) {
      this.#now.delete(key)
      for (const owned of ownedBy(this.#now, key)) this.put(owned, null)
      return
    }
    const entry = { value, revision: this.#before.revision + 1, ...end }
    if (old === undefined) this.#now.set(key, { ...entry, version: 0 })
    else {
      const created = createdOf(old)
      this.#now.set(key, { ...entry, version: old.version + 1, ...(created !== undefined && { created }) })
    }
  }

  mayOwn(owner: string, key: string): boolean {
    const entry = this.#now.get(owner)
    return entry !== undefined && entry.owner === undefined && owner !== key && ownedBy(this.#now, key).length === 0
  }

  owned(owner: string): string[] {
    return ownedBy(this.#now, owner).toSorted(compareStrings)
  }

  /** Implements the built-in function `entry(key)`, which returns a key's value and metadata. */
  describe(key: string): Value {
    const entry = this.#now.get(key)
    if (entry === undefined) return null
    const { value, version, revision, expiresMs, owner } = entry
    const properties = { version, revision, created: createdOf(entry), expires: expiresMs }
    const ints = Object.entries(properties).flatMap(([name, each]): [string, Value][] =>
      each === undefined ? [] : [[name, BigInt(each)]],
    )
    return mapOf([...ints, ['value', value], ...(owner === undefined ? [] : [['owner', owner] as const])])
  }

  /** All entries, in key order. */
  all(): [string, Value][] {
    return [...this.#now].sort(([a], [b]) => compareStrings(a, b)).map(([key, { value }]) => [key, value])
  }

  before(key: string): Value {
    return this.#before.entries.get(key)?.value ?? null
  }

  writes(): Map<string, Written> {
    const writes = new Map<string, Written>()
    for (const key of [...this.#touched].sort(compareStrings)) {
      const now = this.#now.get(key)
      if (now !== undefined) {
        const { revision: _, ...written } = now
        writes.set(key, written)
      } else if (this.before(key) !== null) writes.set(key, { value: null, version: 0 })
    }
    return writes
  }
}

/**
 * Returns the revision at which the entry was created. Older releases did not record this revision, but we can infer it
 * if the entry was never updated.
 */
function createdOf({ created, version, revision }: ViewEntry): number | undefined {
  return created ?? (version === 0 ? revision : undefined)
}
