import type { KeyChange, WatchBatch } from '../../proto/gen/decree/v1/store.ts'
import { valueBytes } from '../session/call.ts'
import type { Position } from './position.ts'

/** A complete batch of changes, unless `part` is set. The values have not been decoded yet. */
export interface WholeBatch extends Position {
  /** Applying the batch yields the state as of this revision. */
  readonly revision: number
  /** One change per key, in order of arrival. */
  readonly changes: readonly KeyChange[]
  readonly merged: boolean
  readonly reset: boolean
  /** Estimated size in memory. */
  readonly bytes: number
  /** Set if the watch delivers parts. The public `WatchBatch` describes how the other fields then differ. */
  readonly part?: { readonly first: boolean; readonly last: boolean }
}

/** A `WatchBatch` without the ids of its watches. */
type Part = Pick<WatchBatch, 'revision' | 'merged' | 'reset' | 'more' | 'again'> & Pick<WholeBatch, 'changes'>

/** Reassembles a large batch that the server sends in several parts. */
export class BatchAssembler {
  readonly #changes = new Map<string, KeyChange>()
  #merged = false
  #reset = false
  #bytes = 0

  /** The estimated size of the buffered parts of an incomplete batch. */
  get bytes(): number {
    return this.#bytes
  }

  /** The number of buffered changes. */
  get changes(): number {
    return this.#changes.size
  }

  /** Adds a part. Returns the complete batch if this was the last part, and undefined otherwise. */
  add({ revision, changes, merged, reset, more, again }: Part, lineage?: string): WholeBatch | undefined {
    if (again) this.clear()
    // Fast path: the batch arrived in one part and comes from a single transaction, so it has no duplicate keys.
    if (!merged && !reset && !more && !this.#reset && this.#changes.size === 0) {
      let bytes = 0
      for (const change of changes) bytes += changeBytes(change)
      return { revision, lineage, changes, merged, reset, bytes }
    }
    this.#merged ||= merged
    this.#reset ||= reset
    for (const change of changes) {
      this.#bytes += changeBytes(change)
      // Delete before setting, so that a key that has changed again moves to the end of the map.
      this.#changes.delete(change.key)
      this.#changes.set(change.key, change)
    }
    if (more) return undefined
    const all = [...this.#changes.values()]
    // Merged and reset batches skip intermediate changes, so a change's previous value could be one that the
    // application never saw. Omit previous values from such batches.
    const latest = this.#merged || this.#reset ? all.map(withoutPrevious) : all
    const whole = {
      revision,
      lineage,
      // A reset batch is a full listing of the existing keys. Drop any key that was deleted while the server was
      // producing the listing.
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

/** Prepares each part of a batch for delivery, instead of collecting the parts. */
export class PartMarker {
  /** Whether the server has yet to send the rest of a batch. */
  isMidBatch = false
  /** Whether the application has an unfinished batch. Unlike `isMidBatch`, this outlasts an interruption. */
  isUnfinished = false
  /** Whether the latest batch is a reset. On PostgreSQL, only its first parts say so. */
  #isReset = false

  /** `known` is the position before the batch. */
  mark({ revision, changes: sent, merged, reset, more, again }: Part, known: Position): WholeBatch {
    const first = again || !this.isMidBatch
    if (first) this.#isReset = reset
    this.isMidBatch = more
    this.isUnfinished = more
    const changes = [...new Map(sent.map((change) => [change.key, change])).values()]
    // An application that has cleared its copy needs another reset if this one is interrupted.
    const resumable = this.#isReset ? 0 : known.revision
    return {
      revision: more ? resumable : revision,
      lineage: known.lineage,
      changes,
      merged: merged && !this.#isReset,
      reset: reset && first,
      bytes: changes.reduce((sum, change) => sum + changeBytes(change), 0),
      part: { first, last: !more },
    }
  }
}

function withoutPrevious(change: KeyChange): KeyChange {
  return change.previous === undefined ? change : { ...change, previous: undefined }
}

export function changeBytes({ key, value, previous }: KeyChange): number {
  return CHANGE_BYTES + key.length + valueBytes(value) + (previous?.value?.length ?? 0)
}

/** The memory overhead of a change beyond its key and value. */
const CHANGE_BYTES = 100
