// The leader deletes expired keys in the order of their expiry times, so a key can wait behind a large backlog. A
// request must not see such an overdue key. The key cannot simply be hidden either, because a later leader with a
// slower clock would show it again. So the leader deletes the overdue keys that a request encounters, in a transaction
// that precedes the request.

import { LOST, orLost, type ProgramView, type ViewEntry, valueBytes } from '../../../lang/index.ts'
import { lifecycleOf } from '../../../lang/keys.ts'
import type { Keyed } from '../../shared/merge-scans.ts'
import type { ExecutionContext } from '../host.ts'
import type { Layers } from '../pending/layers.ts'
import { Interrupted } from '../pending/metadata-cache.ts'
import { deleteKeys } from './key-expiry.ts'

/**
 * A key is overdue this many ms after its expiry time. Without a backlog, `KeyExpiry` has deleted the key by then, so
 * requests rarely have to run twice.
 */
export const OVERDUE_MS = 100

/** Thrown when the deletion of overdue keys does not fit into the current batch. The request has had no effect. */
export class BatchFull extends Interrupted {}

/**
 * Thrown when a request has caused deletions, and may need more. The request waits for the next batch. Otherwise a single
 * scan would fill every batch, and slow down all other requests.
 */
export class MoreOverdue extends Interrupted {}

type Context = Pick<ExecutionContext, 'options' | 'mayExpire'>

/**
 * Lets requests skip the search for overdue keys for a while, if no key is about to become overdue. The search would
 * slow down scans by a tenth. The leader calls this about every 10 ms.
 */
export function ruleOutOverdue(layers: Layers, timeMs: number): void {
  layers.checkUnexpired(timeMs - OVERDUE_MS / 2)
}

/** Returns false only if no key is overdue at `timeMs`. */
export function mayHaveOverdue(layers: Layers, timeMs: number, context: Context): boolean {
  layers.checkUnexpired(timeMs - OVERDUE_MS)
  return layers.unexpiredMs < timeMs - OVERDUE_MS && context.mayExpire?.() === true
}

/**
 * Returns the result of `read` for a state in which it encounters no key that is overdue at `timeMs`. `read` must have
 * no effect, and must access all entries through `overdue`, which is null if no key is overdue. If `read` encounters
 * overdue keys, they are deleted and it runs again. Throws `MoreOverdue` if there are too many keys for one step.
 */
export function withoutOverdue<T>(
  layers: Layers,
  timeMs: number,
  context: Context,
  read: (overdue: OverdueKeys | null) => T,
): T {
  if (context.mayExpire === undefined || layers.unexpiredMs >= timeMs - OVERDUE_MS) return read(null)
  // The second run is immediate. A request that went back to the queue could find new overdue keys every time.
  for (let runs = 0; runs < 2; runs += 1) {
    const overdue = new OverdueKeys(layers, timeMs - OVERDUE_MS, context)
    layers.metadata.resetBudget(context.options.metadataBytesMax)
    try {
      const result = read(overdue)
      if (overdue.found === null) return result
    } finally {
      overdue.delete()
    }
  }
  throw new MoreOverdue()
}

/**
 * Collects the overdue keys that one run encounters. The run continues as if the keys were already deleted, so that it
 * finds many keys at a time.
 */
export class OverdueKeys {
  /** The keys to delete, or null if there are none. An owned key is represented by its owner. */
  found: Set<string> | null = null
  readonly #layers: Layers
  readonly #dueMs: number
  readonly #context: Context
  /** Whether each owner that has been looked up is overdue. */
  #owners: Map<string, boolean> | null = null
  /** The number and size of the skipped entries, which do not count toward a program's cost. */
  #count = 0
  #bytes = 0
  #mayExist: boolean | undefined

  constructor(layers: Layers, dueMs: number, context: Context) {
    this.#layers = layers
    this.#dueMs = dueMs
    this.#context = context
  }

  /** Wraps `view` so that it skips overdue keys. */
  skippedIn(view: ProgramView): ProgramView {
    return {
      revision: view.revision,
      owned: view.owned,
      get: (key) => {
        const entry = view.get(key)
        return entry !== undefined && this.#collect(key, entry) ? undefined : entry
      },
      scan: (...range) => this.skip(view.scan(...range)),
    }
  }

  /** Yields the entries that are not overdue. */
  *skip<T extends ViewEntry>(entries: Iterable<Keyed<T>>): Iterable<Keyed<T>> {
    for (const found of entries) if (!this.#collect(found[0], found[1])) yield found
  }

  /** Like a read of the key, but returns only whether it is overdue. */
  includes(key: string): boolean {
    this.#mayExist ??= mayHaveOverdue(this.#layers, this.#dueMs + OVERDUE_MS, this.#context)
    const entry = this.#mayExist ? orLost(() => this.#layers.head(key)) : undefined
    return entry !== undefined && entry !== LOST && this.#collect(key, entry)
  }

  /** Deletes the collected keys, or as many as one step allows. */
  delete(): void {
    if (this.found !== null && !deleteKeys(this.found, this.#layers, this.#context.options)) throw new BatchFull()
  }

  /** Collects the entry if it is overdue, and returns whether it is. */
  #collect(key: string, entry: ViewEntry): boolean {
    const { owner } = entry
    if (!(owner === undefined ? this.#isOverdue(entry) : this.#isOwnerOverdue(owner))) return false
    this.found ??= new Set()
    this.found.add(owner ?? key)
    this.#count += 1
    this.#bytes += valueBytes(entry.value)
    const { expiredMax, metadataBytesMax } = this.#context.options
    if (this.#count > expiredMax || this.#bytes > metadataBytesMax) throw new MoreOverdue()
    return true
  }

  #isOverdue(entry: ViewEntry | undefined): boolean {
    if (entry?.expiresMs === undefined || entry.expiresMs > this.#dueMs) return false
    return lifecycleOf(entry) === 'expiring' && this.#context.mayExpire?.() === true
  }

  #isOwnerOverdue(owner: string): boolean {
    this.#owners ??= new Map()
    let isOverdue = this.#owners.get(owner)
    if (isOverdue === undefined) {
      const entry = orLost(() => this.#layers.head(owner))
      isOverdue = entry !== LOST && this.#isOverdue(entry)
      this.#owners.set(owner, isOverdue)
    }
    return isOverdue
  }
}
