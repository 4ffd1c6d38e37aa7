// A block is a sequence of rows, followed by the offsets of its restart points and their number, 4 bytes each. A row is:
//
//   varint  the number of bytes that its key shares with the previous key; 0 at a restart point
//   varint  the number of further bytes in the key
//   varint  4 * the length of the value + the row's kind
//   the further bytes of the key, and the value
import { compareBytes } from '../../shared/bytes.ts'

/** A value of a key that has no older version in any file. */
export const FIRST = 0
/** A value that may hide an older version. */
export const REPLACEMENT = 1
/** A deletion. It hides an older version, and has no value. */
export const TOMBSTONE = 2
export type Kind = typeof FIRST | typeof REPLACEMENT | typeof TOMBSTONE

/** One version of a key. The fields are ranges instead of views, because a merge cannot afford two objects per row. */
export interface StoredRow {
  /** The key is the first `keyLength` bytes. */
  readonly key: Buffer
  readonly keyLength: number
  readonly kind: Kind
  /** The value is the range from `valueStart` to `valueEnd`. */
  readonly bytes: Uint8Array
  readonly valueStart: number
  readonly valueEnd: number
}

export function storedRow(key: Buffer, kind: Kind, value: Uint8Array): StoredRow {
  return { key, keyLength: key.length, kind, bytes: value, valueStart: 0, valueEnd: value.length }
}

export function compareRows(a: StoredRow, b: StoredRow): number {
  return compareBytes(a.key, 0, a.keyLength, b.key, 0, b.keyLength)
}

/** The size of a row's key and value. */
export function rowBytes(row: StoredRow): number {
  return row.keyLength + row.valueEnd - row.valueStart
}

export function keyText(row: StoredRow): string {
  return row.key.toString('latin1', 0, row.keyLength)
}

const OFFSET_BYTES = 4
const HEADER_BYTES_MAX = 3 * 5
/** Up to this length, a loop copies bytes faster than `set`, which needs a view. */
const SHORT_BYTES = 64

export class BlockBuilder {
  /** The size of the rows so far. */
  length = 0
  /** The key of the latest row, which may be in an earlier block. */
  key: Buffer = Buffer.allocUnsafe(SHORT_BYTES)
  keyLength = 0
  readonly #restartRows: number
  #bytes: Buffer = Buffer.allocUnsafe(SHORT_BYTES)
  #restarts: number[] = []
  #rows = 0

  constructor(restartRows: number) {
    this.#restartRows = restartRows
  }

  /** The number of leading bytes that the row's key has in common with the latest key. */
  sharedWith({ key, keyLength }: StoredRow): number {
    const own = this.key
    const length = Math.min(keyLength, this.keyLength)
    let shared = 0
    while (shared < length && own[shared] === key[shared]) shared += 1
    return shared
  }

  add(row: StoredRow, kind = row.kind, common = this.sharedWith(row)): void {
    const { key, keyLength, valueStart, valueEnd } = row
    const isRestart = this.#rows++ % this.#restartRows === 0
    if (isRestart) this.#restarts.push(this.length)
    const shared = isRestart ? 0 : common
    this.#bytes = withCapacity(this.#bytes, this.length + HEADER_BYTES_MAX + rowBytes(row))
    this.#addVarint(shared)
    this.#addVarint(keyLength - shared)
    this.#addVarint(4 * (valueEnd - valueStart) + kind)
    this.length = copy(key, shared, keyLength, this.#bytes, this.length)
    this.length = copy(row.bytes, valueStart, valueEnd, this.#bytes, this.length)
    this.key = withCapacity(this.key, keyLength)
    this.keyLength = copy(key, common, keyLength, this.key, common)
  }

  /** Returns the block, and begins the next one. The next call to `add` overwrites the returned bytes. */
  finish(): Buffer {
    const numbers = [...this.#restarts, this.#restarts.length]
    this.#bytes = withCapacity(this.#bytes, this.length + OFFSET_BYTES * numbers.length)
    let end = this.length
    for (const number of numbers) end = this.#bytes.writeUInt32LE(number, end)
    this.length = 0
    this.#rows = 0
    this.#restarts = []
    return this.#bytes.subarray(0, end)
  }

  #addVarint(number: number): void {
    let rest = number
    for (; rest >= 0x80; rest >>>= 7) this.#bytes[this.length++] = rest | 0x80
    this.#bytes[this.length++] = rest
  }
}

/** A position in a block whose checksum has been verified. A method that returns false leaves the position undefined. */
export class BlockReader implements StoredRow {
  key: Buffer = Buffer.allocUnsafe(SHORT_BYTES)
  keyLength = 0
  kind: Kind = FIRST
  /** The block. It may be replaced by an identical copy. */
  bytes: Buffer = this.key
  valueStart = 0
  valueEnd = 0
  #rowStart = 0
  #rowsEnd = 0
  #restarts = 0
  /** The position of the next varint. */
  #at = 0

  /** Moves to the position before the block's first row. */
  open(block: Buffer): this {
    this.bytes = block
    this.#restarts = block.readUInt32LE(block.length - OFFSET_BYTES)
    this.#rowsEnd = block.length - OFFSET_BYTES * (this.#restarts + 1)
    this.valueEnd = 0
    return this
  }

  next(): boolean {
    if (this.valueEnd >= this.#rowsEnd) return false
    this.#rowStart = this.valueEnd
    this.#at = this.valueEnd
    const shared = this.#readVarint()
    const unshared = this.#readVarint()
    const lengthAndKind = this.#readVarint()
    this.valueStart = this.#at + unshared
    this.valueEnd = this.valueStart + (lengthAndKind >>> 2)
    this.kind = (lengthAndKind & 3) as Kind
    this.key = withCapacity(this.key, shared + unshared)
    this.keyLength = copy(this.bytes, this.#at, this.valueStart, this.key, shared)
    return true
  }

  previous(): boolean {
    return this.#moveToRowThatEndsAt(this.#rowStart)
  }

  last(): boolean {
    return this.#moveToRowThatEndsAt(this.#rowsEnd)
  }

  /** Moves to the first row whose key is at least `key`. */
  seek(key: Buffer): boolean {
    let low = 0
    for (let high = this.#restarts - 1; low < high; ) {
      const middle = (low + high + 1) >>> 1
      // A restart point shares 0 bytes, which takes one byte to say.
      this.#at = this.#restart(middle) + 1
      const length = this.#readVarint()
      this.#readVarint()
      if (compareBytes(this.bytes, this.#at, this.#at + length, key, 0, key.length) <= 0) low = middle
      else high = middle - 1
    }
    this.valueEnd = this.#restart(low)
    while (this.next()) if (this.compareTo(key) >= 0) return true
    return false
  }

  compareTo(key: Buffer): number {
    return compareBytes(this.key, 0, this.keyLength, key, 0, key.length)
  }

  /** Keys can only be decoded forwards, so this starts at the last restart point before `end`. */
  #moveToRowThatEndsAt(end: number): boolean {
    if (end === 0) return false
    let restart = this.#restarts - 1
    while (this.#restart(restart) >= end) restart -= 1
    this.valueEnd = this.#restart(restart)
    while (this.valueEnd < end) this.next()
    return true
  }

  #restart(index: number): number {
    return this.bytes.readUInt32LE(this.#rowsEnd + OFFSET_BYTES * index)
  }

  #readVarint(): number {
    let number = 0
    for (let shift = 0; ; shift += 7) {
      const byte = this.bytes[this.#at++] as number
      number |= (byte & 0x7f) << shift
      if (byte < 0x80) return number
    }
  }
}

/** Copies a range to position `at` of `target`, and returns the position after the copy. */
export function copy(source: Uint8Array, start: number, end: number, target: Uint8Array, at: number): number {
  if (end - start > SHORT_BYTES) target.set(new Uint8Array(source.buffer, source.byteOffset + start, end - start), at)
  else for (let from = start, to = at; from < end; ) target[to++] = source[from++] as number
  return at + end - start
}

/** Returns the buffer, or a larger one with the same content. */
function withCapacity(buffer: Buffer, bytes: number): Buffer {
  if (bytes <= buffer.length) return buffer
  const larger = Buffer.allocUnsafe(Math.max(bytes, 2 * buffer.length))
  larger.set(buffer)
  return larger
}
