import { StoreError } from './errors.ts'
import { ACCEPTED_KEY } from './recent-decrees.ts'
import { readState, stateChange } from './state.ts'
import type { RowChange, Tables } from './tables.ts'

/** Moves all tables between two storages of the same kind, as one file. See "A new node" in protocol.md. */
export interface FileTransfer {
  /** Returns the committed tables, unaffected by later commits. No commit may be in progress. */
  offer(): OfferedFile
  /** Creates an empty file. It is deleted when the storage is closed or opened again, unless it has been installed. */
  receive(bytes: number): Promise<ReceivedFile>
}

export interface OfferedFile {
  readonly bytes: number
  read(offset: number, length: number): Promise<Uint8Array>
  /** Lets the storage reuse the space of replaced rows. Idempotent. */
  release(): Promise<void>
}

export interface ReceivedFile {
  write(offset: number, bytes: Uint8Array): Promise<void>
  /** The share of the file that `open` has verified, from 0 to 1. */
  readonly verified: number
  /** Verifies every row, and opens the tables. Rejects if the file is damaged, or has been discarded meanwhile. */
  open(): Promise<Tables>
  /** Atomically replaces the storage's own tables, which must not be written afterwards. */
  install(): Promise<void>
  /** Deletes the file unless it has been installed. Idempotent. */
  discard(): Promise<void>
}

/**
 * Returns the commit that turns another member's tables into this node's. The node takes the facts that describe the
 * rows. It keeps its own identity, configuration, promise and log, and drops the other member's vote.
 */
export function adoptionOf(theirs: Tables, ours: Tables): readonly RowChange[] {
  const { state: source } = readState(theirs, theirs.place)
  const { state: own, log } = readState(ours, ours.place)
  if (log === null || source.config?.cluster !== own.config?.cluster || source.marks.complete === 0)
    throw new StoreError('unusable', `the file in ${theirs.place} contains no data of this cluster.`)
  if (source.damaged.length > 0) throw new StoreError('corrupt', `the file in ${theirs.place} has damaged rows.`)
  const { marks, sync, revision, timeMs, features, collectedRevision, newestSlot } = source
  const state = { ...own, marks, sync, revision, timeMs, features, collectedRevision, newestSlot }
  return [{ table: 'journal', key: ACCEPTED_KEY, value: null }, stateChange(state, null, log)]
}
