import { closeSync, constants, existsSync, fdatasync, fstatSync, openSync, readFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { later } from '../../../proto/util/timers.ts'
import { OWNER_ONLY_FILE, syncDirectory } from '../directory/directory.ts'

export const SYNC_MARK_FILE = 'journal-synced'

/** How long a new mark waits before it is synced, in ms. After a power cut, the mark can trail by about this much. */
const SYNC_DELAY_MS = 100

/**
 * The file that records how far the log was synced. It is synced in the background, because writing a second page with
 * every frame would delay every vote.
 */
export class SyncMarkFile {
  readonly #directory: string
  readonly #failed: (failure: unknown) => void
  #descriptor: number | null = null
  #cancelSync: (() => void) | null = null
  #syncing: Promise<void> = Promise.resolve()

  constructor(directory: string, failed: (failure: unknown) => void) {
    this.#directory = directory
    this.#failed = failed
  }

  read(): Uint8Array {
    const path = join(this.#directory, SYNC_MARK_FILE)
    return existsSync(path) ? readFileSync(path) : new Uint8Array()
  }

  write(bytes: Uint8Array): void {
    try {
      const descriptor = this.#descriptor ?? this.#open()
      writeSync(descriptor, bytes, 0, bytes.length, 0)
      this.#cancelSync ??= later(() => this.#sync(descriptor), SYNC_DELAY_MS)
    } catch (thrown) {
      this.#failed(thrown)
    }
  }

  #sync(descriptor: number): void {
    this.#cancelSync?.()
    this.#cancelSync = null
    // If the file was deleted, the next write creates it again.
    const isDeleted = fstatSync(descriptor).nlink === 0
    if (isDeleted) this.#descriptor = null
    this.#syncing = this.#syncing
      .then(() => (isDeleted ? closeSync(descriptor) : promisify(fdatasync)(descriptor)))
      .catch(this.#failed)
  }

  #open(): number {
    this.#descriptor = openSync(
      join(this.#directory, SYNC_MARK_FILE),
      constants.O_RDWR | constants.O_CREAT,
      OWNER_ONLY_FILE,
    )
    syncDirectory(this.#directory)
    return this.#descriptor
  }

  async close(): Promise<void> {
    if (this.#descriptor !== null) this.#sync(this.#descriptor)
    await this.#syncing
    if (this.#descriptor !== null) closeSync(this.#descriptor)
    this.#descriptor = null
  }
}
