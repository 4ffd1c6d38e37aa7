import type { ScanRange } from '../../lang/index.ts'
import { BEING_DELETED_EXPIRY, lifecycleOf } from '../../lang/keys.ts'
import { type Keyed, mergeScans } from '../shared/merge-scans.ts'
import { SortedKeys } from '../shared/sorted-keys.ts'
import type { PatchEntry, ReadView } from '../store/index.ts'
import { advance, type Cursor } from './cursor.ts'
import type { Change, HistoryWindow } from './window.ts'

/**
 * A view of the keys under a prefix as of a given revision. It is reconstructed from the stored rows by undoing all
 * later changes. The store may change between event loop turns, so call `catchUp` in each turn before reading.
 */
export class PastState {
  readonly revision: number
  readonly #window: HistoryWindow
  readonly #view: ReadView
  readonly prefix: string
  #cursor: Cursor
  /**
   * Maps each key that has changed since `revision` to its entry at `revision`, or to undefined if the key did not
   * exist then.
   */
  readonly #undone = new Map<string, PatchEntry | undefined>()
  readonly #undoneKeys = new SortedKeys([])
  /**
   * Records whether a key's deletion was in progress at `revision` (see `markedOwners`). For keys that are not in this
   * map, consult the current store.
   */
  readonly #wasMarked = new Map<string, boolean>()

  constructor(window: HistoryWindow, view: ReadView, revision: number, prefix: string) {
    this.revision = revision
    this.#window = window
    this.#view = view
    this.prefix = prefix
    this.#cursor = { revision, skipped: 0 }
  }

  get changedKeys(): number {
    return this.#undone.size
  }

  /**
   * Whether this state can no longer be rebuilt, because the history has discarded changes that we have yet to undo.
   */
  get isLost(): boolean {
    return this.#cursor.revision < this.#window.start
  }

  /**
   * Undoes the store's recent changes in this view, so that the view still shows the state at `revision`. Processes at
   * most `changesMax` changes, and returns true if none remain. The history must be up to date with the store
   * (`HistoryWindow.isCurrent`).
   */
  catchUp(changesMax: number): boolean {
    let left = changesMax
    this.#cursor = advance(this.#window, this.#cursor, (change) => {
      this.#undo(change)
      return --left > 0
    })
    return this.#cursor.revision >= this.#window.revision
  }

  /**
   * Returns the keys whose deletion was in progress at `this.revision`. A key that owns other keys can take several
   * transactions to delete (see `node/exec/expiry/owner-deletion.ts`).
   */
  markedOwners(): ReadonlySet<string> {
    const candidates = [...this.#view.expiring(BEING_DELETED_EXPIRY), ...this.#wasMarked.keys()]
    return new Set(candidates.filter((owner) => this.#wasMarked.get(owner) !== false))
  }

  /**
   * Scans `range`, which must lie within this state's prefix. The caller must finish iterating in the current event
   * loop turn, before the store changes.
   *
   * An undefined entry means that the key did not exist at `revision`. If `keysOnly` is true, the contents of the
   * entries are unspecified.
   */
  scan(range: ScanRange, keysOnly: boolean): Iterable<Keyed<PatchEntry | undefined>> {
    const [prefix, from, to, isReverse] = range
    const needsNoEntry = (key: string) => this.#undone.has(key) || (keysOnly && this.#view.isLost?.(key) !== true)
    const stored = this.#view.scan(prefix, from, to, isReverse, needsNoEntry)
    return this.#undone.size === 0 ? stored : mergeScans([this.#undoneIn(range), stored], isReverse)
  }

  *#undoneIn(range: ScanRange): Iterable<Keyed<PatchEntry | undefined>> {
    for (const key of this.#undoneKeys.scan(...range)) yield [key, this.#undone.get(key)]
  }

  #undo({ key, before, after }: Change): void {
    const wasMarked = lifecycleOf(before ?? {}) === 'beingDeleted'
    if ((wasMarked || lifecycleOf(after) === 'beingDeleted') && !this.#wasMarked.has(key))
      this.#wasMarked.set(key, wasMarked)
    if (!key.startsWith(this.prefix) || this.#undone.has(key)) return
    this.#undone.set(key, before)
    this.#undoneKeys.add(key)
  }
}
