import type { Patch, PatchEntry } from './patch.ts'

/** Follows the changes to the entries. */
export interface MergeObserver {
  /** While this is false, the other methods have no effect. */
  readonly isOpen: boolean
  /** The patch of a chosen decree will be merged. Slots may arrive in any order, and more than once. `bytes`: its encoded size. */
  chosen(slot: number, patch: Patch, bytes: number): void
  /** A patch is about to replace this entry or tombstone; undefined if the store has neither. */
  replacing(key: string, entry: PatchEntry | undefined): void
  /** All patches so far are merged. */
  settled(): void
  /** Called when a snapshot changes entries. The observer is not notified of the individual changes. */
  close(): void
}
