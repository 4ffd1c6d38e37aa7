import { crc32 } from 'node:zlib'
import { asBuffer } from '../../codec/records.ts'
import { isBadSector, StoreError, unreadable } from '../errors.ts'
import { type Block, BlockCache, type Blocks } from './block-cache.ts'
import { type Files, type ReadableFile, readAll } from './files.ts'
import type { Extent, FileInfo } from './list.ts'
import { correct } from './parity.ts'
import type { Settings } from './settings.ts'

/** Reports of damage in a sorted file. */
export interface DamageListener {
  /** A read was right only thanks to the parity, so the file must be rewritten. */
  corrected(name: string): void
  /** A read is about to throw this error, because the damage is beyond the parity. */
  lost(error: StoreError): void
}

/** What is in memory of a file. The index and the filter are loaded on first use, and take about 2 bytes per key. */
interface Loaded {
  index: Buffer | undefined
  filter: Buffer | undefined
  readonly blocks: Blocks
}

/** Reads sorted files. Everything that it returns is verified. Methods throw a StoreError, which is `corrupt` for lost data. */
export class FileReader {
  readonly #files: Files
  readonly #settings: Settings
  readonly #listener: DamageListener
  readonly #cache: BlockCache
  readonly #loaded = new Map<string, Loaded>()
  /** In the order in which they were opened. */
  readonly #open = new Map<string, ReadableFile>()
  /** The files that exist only in memory. */
  readonly #held = new Map<string, ReadableFile>()

  constructor(files: Files, settings: Settings, listener: DamageListener) {
    this.#files = files
    this.#settings = settings
    this.#listener = listener
    this.#cache = new BlockCache(settings.cacheBytes)
  }

  index(file: FileInfo): Buffer {
    const loaded = this.#loadedOf(file)
    loaded.index ??= this.read(file, file.index)
    return loaded.index
  }

  filter(file: FileInfo): Buffer {
    const loaded = this.#loadedOf(file)
    loaded.filter ??= this.read(file, file.filter)
    return loaded.filter
  }

  block(file: FileInfo, extent: Extent): Block {
    const { blocks } = this.#loadedOf(file)
    const { offset, length } = extent
    return blocks.get(offset) ?? this.#cache.load(blocks, offset, length, (bytes) => this.read(file, extent, bytes))
  }

  /** Reads an extent from the disk, and corrects it if necessary. */
  read(file: FileInfo, extent: Extent, bytes: Buffer = Buffer.allocUnsafeSlow(extent.length)): Buffer {
    if (this.readIntact(file, extent, bytes)) return bytes
    const read = (position: number, length: number) =>
      this.readUnverified(file, position, Buffer.allocUnsafeSlow(length))
    const isRight =
      crc32(this.readUnverified(file, extent.offset, bytes)) === extent.checksum ||
      correct(bytes, extent, file.parity, read, this.#settings)
    if (!isRight) throw this.#loss(file, `is damaged at byte ${extent.offset}`)
    this.#listener.corrected(file.name)
    return bytes
  }

  /** Reads an extent from the disk. Returns false if it is damaged. */
  readIntact(file: FileInfo, { offset, length, checksum }: Extent, bytes: Buffer): boolean {
    return this.#readUnlessBad(file, offset, bytes) === length && crc32(bytes) === checksum
  }

  /** Returns the open file, and closes another one if too many are open. */
  open(file: FileInfo): ReadableFile {
    const known = this.#open.get(file.name) ?? this.#held.get(file.name)
    if (known !== undefined) return known
    const [oldest] = this.#open.keys()
    if (oldest !== undefined && this.#open.size >= this.#settings.openFilesMax) this.#close(oldest)
    try {
      const opened = this.#files.open(file.name)
      this.#open.set(file.name, opened)
      return opened
    } catch (thrown) {
      if ((thrown as NodeJS.ErrnoException).code === 'ENOENT') throw this.#loss(file, 'is missing')
      throw isBadSector(thrown) ? this.#loss(file, 'is damaged') : this.#unreadable(file, thrown)
    }
  }

  isOpen({ name }: FileInfo): boolean {
    return this.#open.has(name) || this.#held.has(name)
  }

  hold({ name }: FileInfo, content: Uint8Array): void {
    const read = (target: Uint8Array, position: number) => asBuffer(content.subarray(position)).copy(target)
    this.#held.set(name, { read, close: () => undefined })
  }

  /** Frees the descriptors and the memory of the files that are not in use. */
  forgetUnless(isUsed: (name: string) => boolean): void {
    for (const name of this.#open.keys()) if (!isUsed(name)) this.#close(name)
    for (const name of this.#loaded.keys()) if (!isUsed(name)) this.#loaded.delete(name)
  }

  close(): void {
    this.forgetUnless(() => false)
  }

  #close(name: string): void {
    const opened = this.#open.get(name)
    this.#open.delete(name)
    opened?.close()
  }

  #loadedOf({ name }: FileInfo): Loaded {
    const known = this.#loaded.get(name)
    if (known !== undefined) return known
    const loaded = { index: undefined, filter: undefined, blocks: new Map() }
    this.#loaded.set(name, loaded)
    return loaded
  }

  /** What cannot be read becomes zeros. After a failure, reads page by page, so that a bad sector loses only its own page. */
  readUnverified(file: FileInfo, position: number, bytes: Buffer): Buffer {
    if (this.#readUnlessBad(file, position, bytes) === bytes.length) return bytes
    const { pageBytes } = this.#settings
    for (let start = -(position % pageBytes); start < bytes.length; start += pageBytes) {
      const page = bytes.subarray(Math.max(0, start), start + pageBytes)
      page.fill(0, this.#readUnlessBad(file, position + Math.max(0, start), page))
    }
    return bytes
  }

  #readUnlessBad(file: FileInfo, position: number, bytes: Buffer): number {
    try {
      return readAll(this.open(file), bytes, position)
    } catch (thrown) {
      if (isBadSector(thrown)) return 0
      throw this.#unreadable(file, thrown)
    }
  }

  /** Callers tell a failed disk from a failed program by the class of the error. */
  #unreadable({ name }: FileInfo, thrown: unknown): StoreError {
    return unreadable(`the file ${name} in ${this.#files.place}`, thrown)
  }

  #loss({ name }: FileInfo, fault: string): StoreError {
    const error = new StoreError('corrupt', `the file ${name} in ${this.#files.place} ${fault}.`)
    this.#listener.lost(error)
    return error
  }
}
