import type { Kind, StoredRow } from '../format/block.ts'
import { FileWriter } from './file-writer.ts'
import type { Files, WritableFile } from './files.ts'
import { type FileInfo, sortedFileName } from './list.ts'
import type { Settings } from './settings.ts'

/** Writes one job's rows, in key order, to as many files as they need. The caller must call `close`. */
export class RunWriter {
  /** The finished files. Their content is durable, but their names are not. */
  readonly run: FileInfo[] = []
  readonly #files: Pick<Files, 'create'>
  readonly #settings: Settings
  readonly #job: number
  #finishedBytes = 0
  #current: { readonly name: string; readonly file: WritableFile; readonly writer: FileWriter } | undefined

  constructor(files: Pick<Files, 'create'>, settings: Settings, job: number) {
    this.#files = files
    this.#settings = settings
    this.#job = job
  }

  /** The size of the blocks so far. */
  get bytes(): number {
    return this.#finishedBytes + (this.#current?.writer.bytes ?? 0)
  }

  /** Whether the caller should finish the file before it adds this row. Tables get separate files unless they are small. */
  isFileFull({ key }: StoredRow): boolean {
    const writer = this.#current?.writer
    const { fileBytes } = this.#settings
    return writer !== undefined && writer.bytes >= (writer.table === key[0] ? fileBytes : fileBytes / 16)
  }

  add(row: StoredRow, kind: Kind): void {
    if (this.#current === undefined) {
      const name = sortedFileName(this.#job, this.run.length)
      const file = this.#files.create(name)
      this.#current = { name, file, writer: new FileWriter(file, this.#settings) }
    }
    this.#current.writer.add(row, kind)
  }

  async syncIfDue(): Promise<void> {
    await this.#current?.writer.syncIfDue()
  }

  /** Does nothing if no file is being written. */
  async finishFile(): Promise<void> {
    if (this.#current === undefined) return
    const { name, writer } = this.#current
    this.#finishedBytes += writer.bytes
    this.run.push(await writer.finish(name))
    this.close()
  }

  close(): void {
    const current = this.#current
    this.#current = undefined
    current?.file.close()
  }
}
