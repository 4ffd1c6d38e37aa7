import type { BackupPiece } from '../../../proto/gen/decree/v1/store.ts'

/** Where `copy` reads all entries. */
export interface DataSource {
  /** As it was typed, without a password. */
  readonly name: string
  /** All entries as they are now: first the state, then the entries in key order. Throws a DecreeError. */
  read(): AsyncIterable<BackupPiece>
  /** Whether keys that expire can get more time without a new revision. */
  readonly renewsSilently?: boolean
  close(): Promise<void>
}
