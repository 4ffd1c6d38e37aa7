import { closeSync, openSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Manifest } from '../../checked/manifest.ts'
import { DATA_FILE } from '../../directory/directory.ts'

/** What a complete check has established about a data file. */
export interface Verified {
  readonly manifest: Manifest
  readonly entryBytes: number | undefined
}

/**
 * A replacement for a deleted data file. The open descriptor keeps the data readable even if the replacement is deleted
 * too. The file is not modified until the store is reopened.
 */
export interface SavedDataFile {
  readonly directory: string
  readonly descriptor: number
  /** The path of the log's only segment. */
  readonly segment: string
  /** Recreates the empty write-ahead log. */
  readonly writeLog: () => Promise<void>
}

/**
 * What a store that has replaced its data file leaves for the next opening of its directory. Pass the same object to every
 * opening, and call `release` if no opening will follow.
 */
export class CarryOver {
  #trusted: { readonly identity: string; readonly verified: Verified } | null = null
  #saved: SavedDataFile | null = null

  /** Lets the next opening skip the checks of the data file, unless the file changes. */
  trust(directory: string, verified: Verified): void {
    this.#trusted = { identity: identityOf(directory), verified }
  }

  takeVerified(directory: string): Verified | null {
    const trusted = this.#trusted
    this.#trusted = null
    return trusted?.identity === identityOf(directory) ? trusted.verified : null
  }

  savedIn(directory: string): SavedDataFile | null {
    return this.#saved?.directory === directory ? this.#saved : null
  }

  /** Holds a data file open that has just been installed, so that `openSaved` can recover its data if it is deleted. */
  keepSaved(directory: string, segment: string, writeLog: () => Promise<void>): void {
    this.release()
    this.#saved = { directory, descriptor: openSync(join(directory, DATA_FILE), 'r'), segment, writeLog }
  }

  /** Closes the saved file. Idempotent. */
  release(): void {
    if (this.#saved !== null) closeSync(this.#saved.descriptor)
    this.#saved = null
  }
}

function identityOf(directory: string): string {
  const stats = statSync(join(directory, DATA_FILE), { bigint: true, throwIfNoEntry: false })
  return [directory, stats?.ino, stats?.mtimeNs].join()
}
