import { Encoded } from '../../lang/value.ts'
import { trustedValue } from '../../node/codec/encoded-value.ts'
import { isInternalKey } from '../../node/shared/sorted-keys.ts'
import type { Patch, PatchEntry } from '../../node/store/index.ts'
import type { KeyChange } from '../../proto/gen/decree/v1/store.ts'
import { ALL_ENTRIES } from '../../proto/wire/entries-format.ts'
import { Failure } from './failure.ts'

/**
 * A set of changes that watchers must receive atomically. A step is normally one transaction. If a decree records only
 * the combined effect of its transactions, the entire decree is a single step.
 */
interface Step {
  readonly revision: number
  readonly timeMs: number
  readonly isWhole: boolean
  /** Maps each changed key to its new entry, formatted by `textOf`. A deleted key maps to null. */
  readonly changes: ReadonlyMap<string, string | null>
}

/** Uses the chosen decrees to compute the changes that watchers must receive. */
export class WatchTruth {
  readonly #steps: Step[] = []
  /** For each key, the indexes of the steps that changed it. */
  readonly #byKey = new Map<string, number[]>()
  /** The store's revision after all decrees that have been added so far. */
  revision = 0
  #timeMs = 0

  /** Records the changes that a chosen decree makes. Decrees must be added in slot order. */
  add({ revision, entries, sessions, replaced = [], isWhole = false, timeMs }: Patch): void {
    this.#timeMs = timeMs
    const before = this.revision
    this.revision = Math.max(this.revision, revision)
    if (!isWhole) return this.#addStep(revision, false, entries)
    const revisions = new Map<number, Map<string, PatchEntry>>()
    for (const [key, entry] of [...replaced, ...entries]) {
      const changes = revisions.get(entry.revision) ?? new Map()
      revisions.set(entry.revision, changes.set(key, entry))
    }
    const opened = new Set(Array.from(sessions.keys(), (name) => name.replace(/\..*/, '')))
    for (let own = before + 1; own <= revision; own += 1) {
      // Every revision must either write a key or open a session. Otherwise the decree has lost a transaction.
      if (revisions.has(own) || opened.has(`s${own}`)) continue
      throw new Failure('watches', `a decree is marked as whole, but lacks revision ${own}`)
    }
    for (const [own, changes] of [...revisions].sort(([a], [b]) => a - b)) this.#addStep(own, true, changes)
  }

  #addStep(revision: number, isWhole: boolean, entries: ReadonlyMap<string, PatchEntry>): void {
    const named = [...entries]
    if (named.length === 0) return
    const changes = new Map(named.map(([key, entry]) => [key, textOf(entry)]))
    for (const key of changes.keys()) {
      const steps = this.#byKey.get(key) ?? []
      steps.push(this.#steps.length)
      this.#byKey.set(key, steps)
    }
    this.#steps.push({ revision, isWhole, changes, timeMs: this.#timeMs })
  }

  /**
   * Counts the steps up to and including `revision`. The revision must not fall in the middle of a step that spans
   * several transactions.
   */
  countUpTo(revision: number): number {
    let low = 0
    let high = this.#steps.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.#steps[middle]?.revision ?? 0) <= revision) low = middle + 1
      else high = middle
    }
    return low
  }

  /**
   * Returns the index of the first step in [`from`, `to`) that changes a key under `prefix`, or -1 if there is none.
   */
  next(prefix: string, from: number, to = this.#steps.length): number {
    for (let index = from; index < to; index += 1) {
      for (const key of this.#steps[index]?.changes.keys() ?? []) if (isWatched(key, prefix)) return index
    }
    return -1
  }

  step(index: number): Step | undefined {
    return this.#steps[index]
  }

  /** Returns the entries under `prefix` as they were after the first `count` steps. */
  stateAfter(prefix: string, count: number): ReadonlyMap<string, string> {
    const state = new Map<string, string>()
    for (const [key, steps] of this.#byKey) {
      if (!isWatched(key, prefix)) continue
      const last = steps.findLast((step) => step < count)
      const text = last === undefined ? null : this.#steps[last]?.changes.get(key)
      if (typeof text === 'string') state.set(key, text)
    }
    return state
  }

  /**
   * Returns the key's entry as it was just before step `index`, formatted by `textOf`. Returns null if the key did not
   * exist then.
   */
  before(key: string, index: number): string | null {
    const last = this.#byKey.get(key)?.findLast((step) => step < index)
    return last === undefined ? null : (this.#steps[last]?.changes.get(key) ?? null)
  }

  /** Whether any step in [`from`, `to`) changes the key. */
  isChanged(key: string, from: number, to: number): boolean {
    return this.#byKey.get(key)?.some((step) => from <= step && step < to) === true
  }
}

/** Formats an entry as text for comparison, in the format that `stateAfter` uses. Returns null for a deleted entry. */
export function textOf({ revision, version, value, expiresMs = 0 }: PatchEntry): string | null {
  return value === null ? null : `${revision} ${version} ${expiresMs} ${canonicalText(value)}`
}

/** Formats a received change in the same way as `WatchTruth` formats entries. */
export function textOfChange({ revision, version, value, expiresMs }: KeyChange): string | null {
  return textOf({ revision, version, value: value === undefined ? null : trustedValue(value), expiresMs })
}

/**
 * Serializes a value canonically: two values produce the same string if and only if they are equal. The insertion order
 * of maps, sets and fields does not matter.
 */
function canonicalText(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value)
  // Avoid JSON, which turns infinities into null.
  if (typeof value !== 'object' || value === null) return String(value)
  if (value instanceof Encoded) return canonicalText(value.open())
  if (Array.isArray(value)) return `[${value.map(canonicalText).join()}]`
  if (value instanceof Uint8Array) return `#${value.join('.')}`
  if (value instanceof Set) return `<${[...value].map(canonicalText).sort().join()}>`
  const isMap = value instanceof Map
  const fields = [...(isMap ? value : Object.entries(value))]
    .map(([key, held]) => `${canonicalText(key)}:${canonicalText(held)}`)
    .sort()
    .join()
  return isMap ? `map{${fields}}` : `{${fields}}`
}

/** Only the watch of a backup may see internal keys. */
export function isWatched(key: string, prefix: string): boolean {
  return prefix === ALL_ENTRIES || (!isInternalKey(key) && key.startsWith(prefix))
}
