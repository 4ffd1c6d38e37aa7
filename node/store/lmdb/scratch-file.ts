import { appendFileSync, close, openSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { NumberColumn } from '../../shared/number-column.ts'
import type { Scratch } from '../checked/undo-log.ts'
import { OWNER_ONLY_FILE } from '../directory/directory.ts'
import { checkReserve } from '../directory/space.ts'
import { read } from './pages/meta.ts'

/** This much stays in memory, so that a short snapshot needs no file, and works on a full disk. */
const BUFFERED_BYTES_MAX = 2 ** 20

/** Keeps a snapshot's old values in a file without a name, which disappears with the process. */
export class ScratchFile implements Scratch {
  readonly #directory: string
  readonly #reusableBytes: () => number
  /** The offset of each value in the file, followed by the file's size. */
  readonly #offsets = new NumberColumn()
  #descriptor: number | null = null
  /** The number of values in the file. */
  #written = 0
  #buffered: Uint8Array[] = []

  constructor(directory: string, reusableBytes: () => number) {
    this.#reusableBytes = reusableBytes
    this.#directory = directory
  }

  add(value: Uint8Array): number {
    const index = this.#written + this.#buffered.push(new Uint8Array(value)) - 1
    this.#offsets.set(index + 1, this.#offsets.get(index) + value.length)
    return index
  }

  get(index: number): Uint8Array | undefined {
    if (this.#descriptor === null || index >= this.#written) return this.#buffered[index - this.#written]
    return read(this.#descriptor, this.#offsets.get(index), this.#bytesOf(index, 1)) ?? undefined
  }

  settle(): void {
    const bytes = this.#bytesOf(this.#written, this.#buffered.length)
    if (this.#descriptor !== null || bytes > BUFFERED_BYTES_MAX)
      checkReserve(this.#directory, 2, this.#reusableBytes() - bytes)
    if (bytes <= BUFFERED_BYTES_MAX) return
    if (this.#descriptor === null) {
      const path = join(this.#directory, 'snapshot.tmp')
      this.#descriptor = openSync(path, 'w+', OWNER_ONLY_FILE)
      rmSync(path)
    }
    appendFileSync(this.#descriptor, Buffer.concat(this.#buffered))
    this.#written += this.#buffered.splice(0).length
  }

  close(): void {
    // Freeing a large file takes long. An error is irrelevant, because the content is no longer needed.
    if (this.#descriptor !== null) close(this.#descriptor, () => undefined)
    this.#descriptor = null
    this.#buffered = []
  }

  #bytesOf(first: number, count: number): number {
    return this.#offsets.get(first + count) - this.#offsets.get(first)
  }
}
