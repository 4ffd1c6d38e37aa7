import type { Tables } from '../tables.ts'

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
  /** Whether the offer has cost so much disk space that the part at `offset` must not give way to clients. */
  isUrgent?(offset: number): boolean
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
