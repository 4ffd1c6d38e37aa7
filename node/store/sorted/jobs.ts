import { asBuffer } from '../../codec/records.ts'
import type { EventLoop } from '../../shared/event-loop.ts'
import type { Gap } from '../../shared/gaps.ts'
import { closedError } from '../errors.ts'
import { BlockReader, compareRows, rowBytes, type StoredRow } from '../format/block.ts'
import { FileReader } from './file-reader.ts'
import { extentIn } from './file-writer.ts'
import type { Files, WritableFile } from './files.ts'
import { gapsAfter } from './gaps.ts'
import { type FileInfo, type List, type Run, saveList } from './list.ts'
import { type Merged, type MergeStep, merge } from './merge.ts'
import { RunWriter } from './run-writer.ts'
import type { Settings } from './settings.ts'
import { Turns } from './turns.ts'

/** The public methods of `LocalJobs`, which may be those of an instance in another thread. */
export type Jobs = Pick<LocalJobs, keyof LocalJobs>

/** Starts the jobs. They call `onCorrected` with the name of a file whose damage they have worked around. */
export type StartJobs = (onCorrected: (name: string) => void) => Jobs

/**
 * All work that writes a file or reads a whole one. Arguments and results are plain data, so that the work can run in
 * another thread. Jobs may overlap. They delete nothing, not even their own files after a failure.
 */
export class LocalJobs {
  readonly #files: Files
  readonly #settings: Settings
  readonly #loop: EventLoop
  readonly #onCorrected: (name: string) => void
  readonly #stopping = new AbortController()
  #staged: StoredRow[] = []

  constructor(files: Files, settings: Settings, loop: EventLoop, onCorrected: (name: string) => void) {
    this.#files = files
    // A job reads each block once, so its cache only saves allocations. At most four jobs read at the same time.
    this.#settings = { ...settings, cacheBytes: settings.cacheBytes / 16, openFilesMax: settings.openFilesMax / 4 }
    this.#loop = loop
    this.#onCorrected = onCorrected
  }

  /**
   * Keeps the rows of a block for `writeStaged`. They may be in any order, and replace earlier rows with the same key. The
   * caller gives up the block's buffer.
   */
  stage(block: Uint8Array): void {
    for (const row = new BlockReader().open(asBuffer(block)); row.next(); ) {
      const { keyLength, kind, bytes, valueStart, valueEnd } = row
      this.#staged.push({
        key: Buffer.from(row.key.subarray(0, keyLength)),
        keyLength,
        kind,
        bytes,
        valueStart,
        valueEnd,
      })
    }
  }

  clearStaged(): void {
    this.#staged = []
  }

  /** Writes the staged rows as a run that follows those of `list`. Also returns the gaps after that run. */
  writeStaged(job: number, list: List, hints: readonly string[]): Promise<{ run: Run; gaps: readonly Gap[] }> {
    return this.#run(job, true, async (reader, turns, output) => {
      const rows = await this.#writeRows(output, turns)
      const runs = [...list.runs, output.run]
      return { run: output.run, gaps: await gapsAfter({ ...list, runs }, rows, hints, reader, turns, this.#settings) }
    })
  }

  /** Like `writeStaged`, but returns the files' contents instead of writing them. */
  async encodeStaged(job: number): Promise<{ run: Run; contents: readonly Uint8Array[] }> {
    const parts: Buffer[][] = []
    const create = (): WritableFile => {
      const own: Buffer[] = []
      parts.push(own)
      const write = (bytes: Uint8Array): number => (own[own.push(Buffer.from(bytes)) - 1] as Buffer).length
      return { write, sync: async () => undefined, close: () => undefined }
    }
    const output = new RunWriter({ create }, this.#settings, job)
    await this.#writeRows(output, new Turns(this.#loop, this.#settings, true, this.#stopping.signal))
    return { run: output.run, contents: parts.map((own) => Buffer.concat(own)) }
  }

  merge(job: number, step: MergeStep, isUrgent: boolean): Promise<Merged> {
    return this.#run(job, isUrgent, (reader, turns, output) => merge(step, reader, output, turns, this.#settings))
  }

  /** Verifies every part of a file. Rejects with a StoreError `corrupt` if rows are lost. */
  check(job: number, file: FileInfo, isUrgent: boolean): Promise<void> {
    return this.#run(job, isUrgent, async (reader, turns) => {
      for (const index = new BlockReader().open(reader.index(file)); index.next(); )
        if (turns.charge(reader.block(file, extentIn(index)).bytes.length)) await turns.pause()
      reader.filter(file)
      if (!reader.readIntact(file, file.parity, Buffer.allocUnsafe(file.parity.length))) this.#onCorrected(file.name)
    })
  }

  /** Reads a part of a file for another node, which verifies it. What cannot be read becomes zeros. */
  read(file: FileInfo, position: number, length: number): Promise<Uint8Array> {
    return this.#run(0, true, async (reader) => reader.readUnverified(file, position, Buffer.allocUnsafeSlow(length)))
  }

  saveList(list: List): Promise<void> {
    return saveList(this.#files, list)
  }

  /** See `Files.attach`. */
  attach(): void {
    this.#files.attach?.()
  }

  /** Makes the jobs in progress reject at their next pause. */
  abort(): void {
    this.#stopping.abort(closedError(this.#files.place))
  }

  /** Frees the thread, if there is one. No job may be in progress. */
  async close(): Promise<void> {
    this.clearStaged()
  }

  /** Writes the latest staged version of each key, and returns those rows. */
  async #writeRows(output: RunWriter, turns: Turns): Promise<readonly StoredRow[]> {
    // The sort is stable, and takes linear time for the nearly sorted rows of a checkpoint.
    const sorted = this.#staged.sort(compareRows)
    const rows = sorted.filter(
      (row, at) => at + 1 === sorted.length || compareRows(row, sorted[at + 1] as StoredRow) < 0,
    )
    for (const row of rows) {
      if (output.isFileFull(row)) await output.finishFile()
      output.add(row, row.kind)
      if (turns.charge(rowBytes(row))) await turns.pause(output)
    }
    await output.finishFile()
    return rows
  }

  async #run<T>(
    job: number,
    isUrgent: boolean,
    work: (reader: FileReader, turns: Turns, output: RunWriter) => Promise<T>,
  ): Promise<T> {
    const reader = new FileReader(this.#files, this.#settings, { corrected: this.#onCorrected, lost: () => undefined })
    const output = new RunWriter(this.#files, this.#settings, job)
    try {
      return await work(reader, new Turns(this.#loop, this.#settings, isUrgent, this.#stopping.signal), output)
    } finally {
      reader.close()
      output.close()
    }
  }
}
