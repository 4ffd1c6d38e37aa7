import type { Patch, PatchEntry } from '../format/patch.ts'

/** Receives notifications about changes to the entries. */
export interface MergeObserver {
  /** Whether the observer is active. While it is inactive, its methods have no effect. */
  readonly isOpen: boolean
  /**
   * Called before the patch of a chosen decree is merged. Slots may arrive in any order, and more than once. `bytes` is
   * the patch's encoded size.
   */
  chosen(slot: number, patch: Patch, bytes: number): void
  /** Called before a patch writes `key`. `entry` is the key's current entry or tombstone, if there is one. */
  replacing(key: string, entry: PatchEntry | undefined): void
  /** Called when all pending patches have been merged. */
  settled(): void
  /**
   * Deactivates the observer. Called when entries are loaded from a snapshot, because those changes bypass the
   * observer.
   */
  close(): void
}
