import type { RowChange, Tables } from '../tables.ts'

/** Moves all tables between two data directories, whose files count as one long file. See "A new node" in protocol.md. */
export interface FileTransfer {
  /** Returns the committed tables, unaffected by later commits. */
  offer(): OfferedFile
  /** Creates an empty file. It is deleted when the storage is closed or opened again, unless it has been installed. */
  receive(bytes: number): Promise<ReceivedFile>
}

export interface OfferedFile {
  readonly bytes: number
  read(offset: number, length: number): Promise<Uint8Array>
  /** Lets the storage free the space of replaced rows. Idempotent. */
  release(): Promise<void>
}

export interface ReceivedFile {
  /** Parts may arrive in any order, but each one only once. */
  write(offset: number, bytes: Uint8Array): Promise<void>
  /** The share of the file that has been verified, from 0 to 1. */
  readonly verified: number
  /** Verifies every row, and opens the tables. Rejects if the file is damaged, or has been discarded meanwhile. */
  open(): Promise<Pick<Tables, 'place' | 'get'>>
  /** Applies the changes, and atomically replaces the storage's own tables, which must not be written afterwards. */
  install(changes: readonly RowChange[]): Promise<void>
  /** Deletes the file unless it has been installed. Idempotent. */
  discard(): Promise<void>
}
