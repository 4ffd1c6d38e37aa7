import type { FileTable } from '../../checked/checksum.ts'
import { PAGE_BYTES, read } from './meta.ts'
import { paddedKey } from './padding.ts'
import type { PageFile } from './pages.ts'

/** How far a scan reads ahead. Two rows count as neighbours if they are at most twice as far apart. */
const WINDOW_BYTES = 2 ** 19
/** A smaller value has too few pages to repay the search for its position. */
const VALUE_BYTES_MIN = 2 ** 15
/** A search takes up to 0.3 ms, and one turn of the event loop can contain hundreds of lookups. */
const CAREFUL_LOOKUPS_MAX = 16

/**
 * Brings runs of pages into the page cache with one read. lmdb's map fetches single pages, which suits lookups, but not
 * scans or large values. Node cannot advise the kernel about a part of a map, so this class reads the file instead.
 *
 * The file may change meanwhile. At worst, the wrong pages are then cached.
 */
export class ReadAhead {
  readonly #pagesOf: () => PageFile
  /** The process's page faults, and the position of the row, at the previous call to `scanning`. */
  #faults = 0
  #position = 0
  /** The process's disk reads when it last found a large value. */
  #diskReads = 0
  /** The number of lookups that should still check whether their value is large. */
  #carefulLookups = 0

  constructor(pagesOf: () => PageFile) {
    this.#pagesOf = pagesOf
  }

  /** Call this every few pages of a scan. It reads ahead if the scan waits for the disk, and its pages are neighbours. */
  scanning(table: FileTable, key: Uint8Array): void {
    const before = this.#faults
    this.#faults = process.resourceUsage().majorPageFault
    if (this.#faults === before) return
    const pages = this.#pagesOf()
    const position = pages.locate(table, paddedKey(table, key))?.position ?? 0
    const distance = position - this.#position
    this.#position = position
    if (Math.abs(distance) > 2 * WINDOW_BYTES) return
    read(pages.descriptor, distance < 0 ? Math.max(0, position - WINDOW_BYTES) : position, WINDOW_BYTES)
  }

  beforeLookup(table: FileTable, key: Uint8Array): void {
    if (this.#carefulLookups === 0) return
    this.#carefulLookups -= 1
    const pages = this.#pagesOf()
    const value = pages.locate(table, paddedKey(table, key))
    if (value !== null && value.bytes >= VALUE_BYTES_MIN) read(pages.descriptor, value.position, value.bytes)
  }

  /**
   * lmdb reveals the size of a value only after reading it. If a large value came from the disk, the next lookups therefore
   * search for their value first. Each page of this value pays for one search, up to a limit.
   */
  afterLookup(valueBytes: number): void {
    if (valueBytes < VALUE_BYTES_MIN) return
    const before = this.#diskReads
    const { majorPageFault, fsRead } = process.resourceUsage()
    this.#diskReads = majorPageFault + fsRead
    if (this.#diskReads > before)
      this.#carefulLookups = Math.min(CAREFUL_LOOKUPS_MAX, Math.ceil(valueBytes / PAGE_BYTES))
  }
}
