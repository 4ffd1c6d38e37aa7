import type { KeyChange, WatchBatch } from '../../proto/gen/decree/v1/store.ts'
import { valueBytes } from '../session/call.ts'

/** A whole batch, with its values as encoded on the wire. */
export interface WholeBatch {
  /** The batch leads to the state after this revision. */
  readonly revision: number
  /** One per key, in the order in which they arrived. */
  readonly changes: readonly KeyChange[]
  readonly merged: boolean
  readonly reset: boolean
  /** Estimated size in memory. */
  readonly bytes: number
}

/** A `WatchBatch` without the ids of its watches. */
type Part = Pick<WatchBatch, 'revision' | 'merged' | 'reset' | 'more' | 'again'> & Pick<WholeBatch, 'changes'>

/** Joins the parts in which a server sends a large batch. */
export class Parts {
  readonly #changes = new Map<string, KeyChange>()
  #merged = false
  #reset = false
  #bytes = 0

  /** Estimated size of the parts that wait for further ones. */
  get bytes(): number {
    return this.#bytes
  }

  /** Returns the whole batch if this is its last part. */
  add({ revision, changes, merged, reset, more, again }: Part): WholeBatch | undefined {
    if (again) this.clear()
    // The usual case: a transaction, which changes each key once.
    if (!merged && !reset && !more && this.#changes.size === 0) {
      let bytes = 0
      for (const change of changes) bytes += changeBytes(change)
      return { revision, changes, merged, reset, bytes }
    }
    this.#merged ||= merged
    this.#reset ||= reset
    for (const change of changes) {
      this.#bytes += changeBytes(change)
      // Deleting it first moves a key that has changed again to the end.
      this.#changes.delete(change.key)
      this.#changes.set(change.key, change)
    }
    if (more) return undefined
    const latest = [...this.#changes.values()]
    const whole = {
      revision,
      // A key that was deleted while the server read the entries is one of the absent keys.
      changes: this.#reset ? latest.filter(({ value }) => value !== undefined) : latest,
      merged: this.#merged,
      reset: this.#reset,
      bytes: this.#bytes,
    }
    this.clear()
    return whole
  }

  clear(): void {
    this.#changes.clear()
    this.#merged = false
    this.#reset = false
    this.#bytes = 0
  }
}

function changeBytes({ key, value, previous }: KeyChange): number {
  return CHANGE_BYTES + key.length + valueBytes(value) + (previous?.value?.length ?? 0)
}

/** What a change takes in addition to its key and value. */
const CHANGE_BYTES = 100
