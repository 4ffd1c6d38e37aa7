import type { TimeBudget } from '../../../proto/util/time-budget.ts'
import type { Patch, PatchEntry, SessionUpdate } from '../format/patch.ts'

/** Merges the rows of a patch into the tables. Merging a row twice must be harmless. */
export interface RowMerger {
  entry(slot: number, key: string, entry: PatchEntry): void
  session(slot: number, timeMs: number, id: string, update: SessionUpdate): void
}

interface Pending {
  readonly slot: number
  readonly patch: Patch
  /** Iterators over the rows that the background merge has not processed yet. */
  entries: Iterator<[string, PatchEntry]>
  sessions: Iterator<[string, SessionUpdate]>
  /** The ids of the sessions already merged from this patch. Used to avoid repeating the merge on every request. */
  readonly mergedSessions: Set<string>
}

/**
 * Holds the patches of chosen decrees until they are merged into the tables. Merging has to read every row that it
 * replaces, so a large patch takes several event loop turns. If a row is read in the meantime, just that row is merged
 * on demand. Rows can be merged in any order, because the write with the higher slot always wins.
 */
export class PendingPatches {
  readonly #merger: RowMerger
  readonly #pending: Pending[] = []

  constructor(merger: RowMerger) {
    this.#merger = merger
  }

  get isEmpty(): boolean {
    return this.#pending.length === 0
  }

  add(slot: number, patch: Patch): void {
    const { entries, sessions } = patch
    this.#pending.push({
      slot,
      patch,
      entries: entries.entries(),
      sessions: sessions.entries(),
      mergedSessions: new Set(),
    })
  }

  /** Merges all changes to one key. */
  mergeEntry(key: string): void {
    for (const { slot, patch } of this.#pending) {
      const entry = patch.entries.get(key)
      if (entry !== undefined) this.#merger.entry(slot, key, entry)
    }
  }

  /** Merges all changes to one session. */
  mergeSession(id: string): void {
    for (const pending of this.#pending) {
      const update = pending.patch.sessions.get(id)
      if (update !== undefined) this.#mergeSession(pending, id, update)
    }
  }

  /** Merges all changes to all sessions. */
  mergeSessions(): void {
    for (const pending of this.#pending)
      for (const [id, update] of pending.patch.sessions) this.#mergeSession(pending, id, update)
  }

  /** Merges pending rows until `budget` is spent. Merges all of them if no budget is given. */
  merge(budget?: Pick<TimeBudget, 'isSpent' | 'charge'>): void {
    for (
      let pending = this.#pending[0];
      pending !== undefined && budget?.isSpent !== true;
      pending = this.#pending[0]
    ) {
      try {
        if (this.#mergeNext(pending)) budget?.charge()
        else this.#pending.shift()
      } catch (error) {
        // Reset the iterators, because they have already moved past the failed row. Otherwise the next merge would skip
        // that row, and readers would see an incomplete patch.
        pending.entries = pending.patch.entries.entries()
        pending.sessions = pending.patch.sessions.entries()
        throw error
      }
    }
  }

  /** Merges the patch's next row and returns true, or returns false if the patch is already fully merged. */
  #mergeNext(pending: Pending): boolean {
    const entry = pending.entries.next()
    if (entry.done !== true) {
      this.#merger.entry(pending.slot, entry.value[0], entry.value[1])
      return true
    }
    const session = pending.sessions.next()
    if (session.done !== true) this.#mergeSession(pending, session.value[0], session.value[1])
    return session.done !== true
  }

  #mergeSession({ slot, patch, mergedSessions }: Pending, id: string, update: SessionUpdate): void {
    if (mergedSessions.has(id)) return
    this.#merger.session(slot, patch.timeMs, id, update)
    mergedSessions.add(id)
  }
}
