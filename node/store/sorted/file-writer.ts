// A sorted file consists of blocks of rows, an index, a filter that extends to the end of a page, the parity and a footer.
// The index is a block too. It has a row for each block, whose key is at least the block's last key and less than the next
// block's first key, and whose value is the block's extent. The footer has the extents of the index and the filter. Only
// a salvage reads it, if both lists are lost.
import { crc32 } from 'node:zlib'
import { violated } from '../../core/assert.ts'
import {
  BlockBuilder,
  FIRST,
  type Kind,
  keyText,
  rowBytes,
  type StoredRow,
  storedRow,
  TOMBSTONE,
} from '../format/block.ts'
import { type WritableFile, writeAll } from './files.ts'
import { buildFilter, hashKey } from './filter.ts'
import type { Extent, FileInfo } from './list.ts'
import { Parity } from './parity.ts'
import type { Settings } from './settings.ts'

export const EXTENT_BYTES = 12

/** Reads the value of a row in an index. */
export function extentIn({ bytes, valueStart: at }: { readonly bytes: Buffer; readonly valueStart: number }): Extent {
  return { offset: bytes.readUInt32LE(at), length: bytes.readUInt32LE(at + 4), checksum: bytes.readUInt32LE(at + 8) }
}

function encodeExtent({ offset, length, checksum }: Extent): Buffer {
  const bytes = Buffer.allocUnsafe(EXTENT_BYTES)
  bytes.writeUInt32LE(checksum, bytes.writeUInt32LE(length, bytes.writeUInt32LE(offset)))
  return bytes
}

/** Returns -1 at the end of the key. */
function byteAt({ key, keyLength }: Pick<StoredRow, 'key' | 'keyLength'>, at: number): number {
  return at < keyLength ? (key[at] as number) : -1
}

/** Writes one sorted file. The caller opens and closes the file. */
export class FileWriter {
  readonly #file: WritableFile
  readonly #settings: Settings
  readonly #block: BlockBuilder
  readonly #index: BlockBuilder
  readonly #parity: Parity
  readonly #hashes: number[] = []
  /** The end of the file, which has not been written yet. */
  readonly #buffer: Buffer
  #bufferedBytes = 0
  #writtenBytes = 0
  #syncedBytes = 0
  #first = ''
  #rowBytes = 0
  #tombstones = 0

  constructor(file: WritableFile, settings: Settings) {
    this.#file = file
    this.#settings = settings
    this.#block = new BlockBuilder(settings.restartRows)
    this.#index = new BlockBuilder(settings.restartRows)
    this.#parity = new Parity(settings)
    this.#buffer = Buffer.allocUnsafeSlow(settings.turnBytes)
  }

  /** The size of the blocks so far. */
  get bytes(): number {
    return this.#writtenBytes + this.#bufferedBytes + this.#block.length
  }

  /** The first byte of the latest key, which is its table's number. */
  get table(): number | undefined {
    return this.#block.key[0]
  }

  /** Adds a row as `kind`. Its key must be greater than all earlier ones. */
  add(row: StoredRow, kind: Kind): void {
    const block = this.#block
    const shared = block.sharedWith(row)
    if (byteAt(row, shared) <= byteAt(block, shared))
      violated('the keys of a file ascend', { key: keyText(row), after: this.#lastKey().toString('latin1') })
    if (block.length > 0 && block.length + rowBytes(row) > this.#settings.blockBytes)
      this.#finishBlock(shared + 1 < row.keyLength ? row.key.subarray(0, shared + 1) : this.#lastKey())
    if (this.#hashes.length === 0) this.#first = keyText(row)
    block.add(row, kind, shared)
    this.#hashes.push(hashKey(row.key, row.keyLength))
    this.#rowBytes += rowBytes(row)
    if (kind === TOMBSTONE) this.#tombstones += 1
  }

  async syncIfDue(): Promise<void> {
    if (this.#writtenBytes - this.#syncedBytes < this.#settings.unsyncedBytesMax) return
    this.#syncedBytes = this.#writtenBytes
    await this.#file.sync()
  }

  /** Completes the file, and makes its content durable. The file must have a row. */
  async finish(name: string): Promise<FileInfo> {
    const { filterBitsPerKey, pageBytes } = this.#settings
    const last = this.#lastKey().toString('latin1')
    this.#finishBlock(this.#lastKey())
    const index = this.#append(this.#index.finish())
    const filterStart = index.offset + index.length
    const filterEnd = Math.ceil((filterStart + (this.#hashes.length * filterBitsPerKey) / 8) / pageBytes) * pageBytes
    const filter = this.#append(buildFilter(this.#hashes, filterEnd - filterStart))
    this.#write(this.#bufferedBytes)
    const parityBytes = Buffer.concat([this.#parity.finish(), encodeExtent(index), encodeExtent(filter)])
    writeAll(this.#file, parityBytes)
    await this.#file.sync()
    const parity = { offset: this.#writtenBytes, length: parityBytes.length, checksum: crc32(parityBytes) }
    const totals = { rowBytes: this.#rowBytes, tombstones: this.#tombstones }
    return { name, first: this.#first, last, ...totals, index, filter, parity }
  }

  #lastKey(): Buffer {
    return this.#block.key.subarray(0, this.#block.keyLength)
  }

  #finishBlock(indexKey: Buffer): void {
    this.#index.add(storedRow(indexKey, FIRST, encodeExtent(this.#append(this.#block.finish()))))
  }

  #append(bytes: Buffer): Extent {
    const extent = { offset: this.#writtenBytes + this.#bufferedBytes, length: bytes.length, checksum: crc32(bytes) }
    for (let start = 0; start < bytes.length; ) {
      const copied = bytes.copy(this.#buffer, this.#bufferedBytes, start)
      start += copied
      this.#bufferedBytes += copied
      if (this.#bufferedBytes === this.#buffer.length) this.#write(this.#bufferedBytes)
    }
    return extent
  }

  #write(length: number): void {
    const pages = this.#buffer.subarray(0, length)
    this.#parity.add(pages)
    writeAll(this.#file, pages)
    this.#writtenBytes += length
    this.#bufferedBytes = 0
  }
}
