import type { ScanRange } from '../../lang/index.ts'
import { MARKED_MS } from '../../proto/wire/entries-format.ts'
import { type Keyed, mergeScans } from '../shared/merge-scans.ts'
import { SortedKeys } from '../shared/sorted-keys.ts'
import type { PatchEntry, ReadView } from '../store/index.ts'
import { advance, type Cursor } from './cursor.ts'
import type { Change, HistoryWindow } from './window.ts'

/**
 * The keys with a prefix at one revision: the stored rows, with all later changes undone. The store may change between two
 * turns of the event loop, so call `catchUp` in each turn before reading.
 */
export class PastState {
  readonly revision: number
  readonly #window: HistoryWindow
  readonly #view: ReadView
  readonly #prefix: string
  #cursor: Cursor
  /** The entries at `revision` of the keys that have changed since; undefined for a key that did not exist. */
  readonly #undone = new Map<string, PatchEntry | undefined>()
  readonly #undoneKeys = new SortedKeys([])
  /** For each owner that was marked or unmarked since, whether it was marked at `revision`. */
  readonly #wasMarked = new Map<string, boolean>()

  constructor(window: HistoryWindow, view: ReadView, revision: number, prefix: string) {
    this.revision = revision
    this.#window = window
    this.#view = view
    this.#prefix = prefix
    this.#cursor = { revision, skipped: 0 }
  }

  /** Whether the window has dropped changes that this state needs. */
  get isLost(): boolean {
    return this.#cursor.revision < this.#window.start
  }

  /** Undoes up to `changesMax` more changes. Returns true if none remain. The window must be current. */
  catchUp(changesMax: number): boolean {
    let left = changesMax
    this.#cursor = advance(this.#window, this.#cursor, (change) => {
      this.#undo(change)
      return --left > 0
    })
    return this.#cursor.revision >= this.#window.revision
  }

  /** The owners that were half deleted at this revision. See `node/exec/owner-deletion.ts`. */
  markedOwners(): ReadonlySet<string> {
    const candidates = [...this.#view.expiring(MARKED_MS), ...this.#wasMarked.keys()]
    return new Set(candidates.filter((owner) => this.#wasMarked.get(owner) !== false))
  }

  /**
   * The entries in a range within the prefix. Keys created after `revision` yield undefined. With `keysOnly`, the
   * entries may be placeholders. The iteration rules of `ReadView.scan` apply.
   */
  scan(range: ScanRange, keysOnly: boolean): Iterable<Keyed<PatchEntry | undefined>> {
    const [prefix, from, to, isReverse] = range
    const stored = this.#view.scan(prefix, from, to, isReverse, (key) => keysOnly || this.#undone.has(key))
    return this.#undone.size === 0 ? stored : mergeScans([this.#undoneIn(range), stored], isReverse)
  }

  *#undoneIn(range: ScanRange): Iterable<Keyed<PatchEntry | undefined>> {
    for (const key of this.#undoneKeys.scan(...range)) yield [key, this.#undone.get(key)]
  }

  #undo({ key, before, after }: Change): void {
    const wasMarked = before?.expiresMs === MARKED_MS
    if ((wasMarked || after.expiresMs === MARKED_MS) && !this.#wasMarked.has(key)) this.#wasMarked.set(key, wasMarked)
    if (!key.startsWith(this.#prefix) || this.#undone.has(key)) return
    this.#undone.set(key, before)
    this.#undoneKeys.add(key)
  }
}
