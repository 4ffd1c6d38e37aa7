import { StoreError } from '../errors.ts'
import { FileReader } from './file-reader.ts'
import { type Files, withNewFile, writeAll } from './files.ts'
import { type FileInfo, LIST_FILES, type List, NEW_LIST_FILE, saveList, sizeOf } from './list.ts'
import type { Settings } from './settings.ts'

/** Recreates the deleted files of a list. A deleted file stays readable for as long as it is open. */
export class Rescue {
  readonly #list: List
  readonly #reader: FileReader
  readonly #settings: Settings

  constructor(list: List, reader: FileReader, settings: Settings) {
    this.#list = list
    this.#reader = reader
    this.#settings = settings
  }

  /** The files without which the tables could not be opened. */
  get names(): readonly string[] {
    return [...LIST_FILES, ...this.#list.runs.flat().map(({ name }) => name)]
  }

  /**
   * Writes the missing files, and then the list. If a missing file is not open, writes the others for a salvage, and rejects
   * with a StoreError `corrupt`.
   */
  async restore(files: Files): Promise<void> {
    const present = new Set(files.names())
    const missing = this.#list.runs.flat().filter(({ name }) => !present.has(name))
    const lost = missing.find((file) => !this.#reader.isOpen(file))
    for (const file of missing) if (this.#reader.isOpen(file)) await this.#copy(file, files)
    await saveList(files, this.#list)
    if (lost !== undefined)
      throw new StoreError('corrupt', `the file ${lost.name} in ${files.place} was deleted while it was not open.`)
  }

  /** Opens the restored files, for a rescue that outlives the tables. The caller must close the result. */
  reopen(files: Files): Rescue {
    const reader = new FileReader(files, this.#settings, { corrected: ignore, lost: ignore })
    try {
      for (const file of this.#list.runs.flat()) reader.open(file)
    } catch (thrown) {
      reader.close()
      // The code `corrupt` would stop the process, which still has the only copy.
      if (!(thrown instanceof StoreError && thrown.code === 'corrupt')) throw thrown
      throw new Error(`the files in ${files.place} were deleted again`, { cause: thrown })
    }
    return new Rescue(this.#list, reader, this.#settings)
  }

  close(): void {
    this.#reader.close()
  }

  async #copy(file: FileInfo, files: Files): Promise<void> {
    const { unsyncedBytesMax } = this.#settings
    await withNewFile(files, NEW_LIST_FILE, async (output) => {
      for (let at = 0; at < sizeOf(file); at += unsyncedBytesMax) {
        const bytes = Buffer.allocUnsafe(Math.min(unsyncedBytesMax, sizeOf(file) - at))
        writeAll(output, this.#reader.readUnverified(file, at, bytes))
        await output.sync()
      }
    })
    files.rename(NEW_LIST_FILE, file.name)
  }
}

function ignore(): void {}
