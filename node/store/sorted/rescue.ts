import { StoreError } from '../errors.ts'
import { FileReader } from './file-reader.ts'
import { type Files, withNewFile, writeAll } from './files.ts'
import { type FileInfo, LIST_FILES, type List, saveList, sizeOf, sortedFileName } from './list.ts'
import type { Settings } from './settings.ts'

interface Place {
  readonly files: Files
  readonly settings: Settings
}

/** Recreates the deleted files of a list. A deleted file stays readable for as long as it is open. */
export class Rescue {
  readonly #list: List
  readonly #reader: FileReader
  readonly #place: Place

  /** Opens the list's files, as far as the limit on descriptors allows. The caller must call `close`. */
  static open(list: List, place: Place): Rescue {
    const reader = new FileReader(place.files, place.settings, { corrected: ignore, lost: ignore })
    try {
      for (const file of list.runs.flat()) reader.open(file)
    } catch (thrown) {
      reader.close()
      throw new Error(`the files in ${place.files.place} were deleted again`, { cause: thrown })
    }
    return new Rescue(list, reader, place)
  }

  constructor(list: List, reader: FileReader, place: Place) {
    this.#list = list
    this.#reader = reader
    this.#place = place
  }

  get names(): readonly string[] {
    return [...LIST_FILES, ...this.#list.runs.flat().map(({ name }) => name)]
  }

  /**
   * Copies each missing file through a temporary file of `job`. If one is no longer open, restores the others for a
   * salvage, and rejects with a StoreError `corrupt`.
   */
  async restore(job: number): Promise<void> {
    const { files } = this.#place
    const present = new Set(files.names())
    const missing = this.#list.runs.flat().filter(({ name }) => !present.has(name))
    const lost = missing.find((file) => !this.#reader.isOpen(file))
    for (const file of missing) if (this.#reader.isOpen(file)) await this.#copy(file, sortedFileName(job, 0))
    if (lost !== undefined)
      throw new StoreError('corrupt', `the file ${lost.name} in ${files.place} was deleted while it was not open.`)
  }

  /** Like `restore`, for a directory that no tables are using. It also restores the list. */
  async restoreAll(files: Files): Promise<void> {
    await new Rescue(this.#list, this.#reader, { ...this.#place, files }).restore(0)
    await saveList(files, this.#list)
  }

  close(): void {
    this.#reader.close()
  }

  async #copy(file: FileInfo, temporary: string): Promise<void> {
    const { files, settings } = this.#place
    await withNewFile(files, temporary, async (output) => {
      for (let at = 0; at < sizeOf(file); at += settings.unsyncedBytesMax) {
        const bytes = Buffer.allocUnsafe(Math.min(settings.unsyncedBytesMax, sizeOf(file) - at))
        writeAll(output, this.#reader.readUnverified(file, at, bytes))
        await output.sync()
      }
    })
    files.rename(temporary, file.name)
  }
}

function ignore(): void {}
