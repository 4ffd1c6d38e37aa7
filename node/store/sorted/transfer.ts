// A new node copies another member's files as one stream: the length of the list in 4 bytes, the list, and its files.
import { closedError, StoreError } from '../errors.ts'
import type { RowChange, Tables } from '../tables.ts'
import type { OfferedFile, ReceivedFile } from '../transfer/file-transfer.ts'
import { type Files, withNewFile, writeAll } from './files.ts'
import type { Jobs } from './jobs.ts'
import { decodeList, encodeList, type FileInfo, type List, sizeOf, sortedFileName, sum } from './list.ts'
import type { Settings } from './settings.ts'
import type { Job, Versions } from './versions.ts'

const LENGTH_BYTES = 4

/** Offers the files of the current version. */
export function offerFiles(versions: Versions, jobs: Jobs): OfferedFile {
  const version = versions.acquire()
  const files = version.list.runs.flat()
  const head = Buffer.concat([Buffer.alloc(LENGTH_BYTES), encodeList(version.list)])
  head.writeUInt32LE(head.length - LENGTH_BYTES)
  let isReleased = false
  return {
    bytes: head.length + sum(files, sizeOf),
    async read(offset, length) {
      const pieces: Uint8Array[] = [head.subarray(offset, offset + length)]
      let start = head.length
      for (const file of files) {
        const from = Math.max(0, offset - start)
        const to = Math.min(sizeOf(file), offset + length - start)
        start += sizeOf(file)
        if (isReleased) throw new Error('the files have been released')
        if (from < to) pieces.push(await jobs.read(file, from, to - from))
      }
      return Buffer.concat(pieces)
    },
    async release() {
      if (isReleased) return
      isReleased = true
      versions.release(version)
    },
  }
}

export interface DownloadHost {
  readonly files: Files
  readonly settings: Settings
  readonly versions: Versions
  readonly jobs: Jobs
  /** Returns the rows of a list whose files exist. */
  read(list: List): Pick<Tables, 'place' | 'get'>
  /** Makes the list the current one, with these changes on top. */
  install(list: List, changes: readonly RowChange[]): Promise<void>
}

interface Part {
  readonly bytes: Uint8Array
  readonly written: () => void
}

/** Writes the offered files under new names, as the files of one job. The job lasts until `discard` is called. */
export class Download implements ReceivedFile {
  verified = 0
  readonly #host: DownloadHost
  /** The parts that have arrived but are not written yet, by offset. */
  readonly #parts = new Map<number, Part>()
  #offset = 0
  #onPart = (): void => undefined
  #isDiscarded = false
  readonly #job: Job
  readonly #list: Promise<List>

  constructor(host: DownloadHost, bytes: number) {
    if (bytes > host.files.spareBytes())
      throw new StoreError('unusable', `the disk of ${host.files.place} has no space for ${bytes} bytes of files.`)
    this.#host = host
    this.#job = host.versions.beginJob()
    this.#list = this.#receive(this.#job.number, bytes)
    // `write` and `open` report the failure.
    this.#list.catch(() => undefined)
  }

  /** Resolves once all earlier parts have been written too. */
  write(offset: number, bytes: Uint8Array): Promise<void> {
    return new Promise((written, reject) => {
      this.#parts.set(offset, { bytes, written })
      this.#onPart()
      this.#list.catch(reject)
    })
  }

  async open(): Promise<Pick<Tables, 'place' | 'get'>> {
    return this.#host.read(await this.#keptList())
  }

  async install(changes: readonly RowChange[]): Promise<void> {
    await this.#host.install(await this.#keptList(), changes)
  }

  async discard(): Promise<void> {
    this.#isDiscarded = true
    this.#onPart()
    await Promise.allSettled([this.#list])
    this.#job.end()
    await this.#host.versions.removeUnused()
  }

  async #keptList(): Promise<List> {
    const list = await this.#list
    if (this.#isDiscarded) throw closedError(this.#host.files.place)
    return list
  }

  async #receive(job: number, bytes: number): Promise<List> {
    const { files, jobs } = this.#host
    const listBytes = LENGTH_BYTES < bytes ? (await this.#take(LENGTH_BYTES)).readUInt32LE() : bytes
    const list = LENGTH_BYTES + listBytes <= bytes ? decodeList(await this.#take(listBytes), files.place) : undefined
    if (list === undefined || this.#offset + sum(list.runs.flat(), sizeOf) !== bytes)
      throw new StoreError('unusable', 'its files are damaged, or have the format of another release.')
    let count = 0
    const runs = list.runs.map((run) => run.map((file) => ({ ...file, name: sortedFileName(job, count++) })))
    // Each file is checked while the next one arrives.
    let checking: Promise<unknown> = Promise.resolve()
    for (const file of runs.flat()) {
      for (const result of await Promise.allSettled([checking, this.#copy(file)]))
        if (result.status === 'rejected') throw result.reason
      checking = jobs.check(job, file, true).then(() => {
        this.verified += sizeOf(file) / bytes
      })
    }
    await checking
    return { ...list, runs }
  }

  #copy(file: FileInfo): Promise<void> {
    const { files, settings } = this.#host
    return withNewFile(files, file.name, async (output) => {
      for (let left = sizeOf(file); left > 0; left -= settings.unsyncedBytesMax) {
        writeAll(output, await this.#take(Math.min(left, settings.unsyncedBytesMax)))
        await output.sync()
      }
    })
  }

  /** Waits for the next bytes of the stream. */
  async #take(length: number): Promise<Buffer> {
    const pieces: Uint8Array[] = []
    for (const end = this.#offset + length; this.#offset < end; ) {
      if (this.#isDiscarded) throw closedError(this.#host.files.place)
      const part = this.#parts.get(this.#offset)
      if (part === undefined) {
        await new Promise<void>((resolve) => {
          this.#onPart = resolve
        })
        continue
      }
      const piece = part.bytes.subarray(0, end - this.#offset)
      pieces.push(piece)
      this.#parts.delete(this.#offset)
      this.#offset += piece.length
      if (piece.length === part.bytes.length) part.written()
      else this.#parts.set(this.#offset, { ...part, bytes: part.bytes.subarray(piece.length) })
    }
    return Buffer.concat(pieces)
  }
}
