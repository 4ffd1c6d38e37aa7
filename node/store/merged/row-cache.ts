/** Longer keys and rows are not cached, because copying them costs about as much as a hit saves. */
const KEY_UNITS_MAX = 256
const ROW_BYTES_MAX = 8_192
/** The cache has one pointer for this many bytes of its size. */
const BYTES_PER_POINTER = 128
/** The number of adjacent pointers that a key may use. */
const WAYS = 4
/** A record begins with the lengths of its key and of its row. */
const HEADER_UNITS = 2
const EMPTY = 0

/**
 * A cache of encoded rows in a fixed amount of memory. It keeps no object for a row, so a miss costs only a copy, and the
 * garbage collector has nothing to trace.
 *
 * Records are appended to a ring of 16-bit units, where they overwrite the oldest records. A key's hash selects a few
 * pointers, one of which may lead to its record.
 */
export class RowCache {
  /** The number of rows that `get` has found. */
  hits = 0
  /** Each record's position, counted in units over all laps of the ring. */
  readonly #pointers: Float64Array
  /** One byte of the hash for each pointer. It lets most misses end without reading a record. */
  readonly #tags: Uint8Array
  readonly #units: Uint16Array
  /** The same memory as `#units`. */
  readonly #memory: ArrayBufferLike
  readonly #bytes: Uint8Array
  /** The position at which the current lap began. It starts so high that `EMPTY` counts as overwritten. */
  #lap: number
  /** The index in `#units` for the next record. */
  #next = 0
  /** The latest key and its hash, because a miss is followed by a `set`, and a merge's `get` by a `delete`. */
  #key: string | null = null
  #hash = 0
  /** The code units of `#key`. Reading a sliced or concatenated string is slow, so it is read only once. */
  readonly #keyUnits = new Uint16Array(KEY_UNITS_MAX)

  constructor(bytesMax: number) {
    this.#pointers = new Float64Array(Math.ceil(bytesMax / BYTES_PER_POINTER) + WAYS)
    this.#tags = new Uint8Array(this.#pointers.length)
    this.#units = new Uint16Array(Math.max(0, bytesMax - this.#pointers.byteLength - this.#tags.length) >>> 1)
    this.#memory = this.#units.buffer
    this.#bytes = new Uint8Array(this.#memory)
    this.#lap = this.#units.length + 1
  }

  /** Returns the key's row if it is cached. The next `set` may overwrite the bytes. */
  get(key: string): Uint8Array | undefined {
    // The key is probably new, and comparing two different strings is slow.
    this.#key = null
    const pointer = this.#find(key)
    if (pointer < 0) return undefined
    const at = this.#follow(pointer)
    this.hits += 1
    const start = 2 * (at + HEADER_UNITS + key.length)
    return new Uint8Array(this.#memory, start, this.#units[at + 1] ?? 0)
  }

  /** Caches a copy of the row. */
  set(key: string, row: Uint8Array): void {
    this.delete(key)
    const units = this.#units
    const size = HEADER_UNITS + key.length + ((row.length + 1) >>> 1)
    if (key.length > KEY_UNITS_MAX || row.length > ROW_BYTES_MAX || size > units.length) return
    if (this.#next + size > units.length) {
      this.#lap += units.length
      this.#next = 0
    }
    const at = this.#next
    this.#next += size
    const pointers = this.#pointers
    const first = this.#firstPointer(key)
    let oldest = first
    for (let each = first + 1; each < first + WAYS; each += 1)
      if ((pointers[each] ?? EMPTY) < (pointers[oldest] ?? EMPTY)) oldest = each
    pointers[oldest] = this.#lap + at
    this.#tags[oldest] = this.#hash
    units[at] = key.length
    units[at + 1] = row.length
    for (let index = 0; index < key.length; index += 1) units[at + HEADER_UNITS + index] = this.#keyUnits[index] ?? 0
    this.#bytes.set(row, 2 * (at + HEADER_UNITS + key.length))
  }

  delete(key: string): void {
    const pointer = this.#find(key)
    if (pointer >= 0) this.#pointers[pointer] = EMPTY
  }

  /** Returns the index of the key's pointer, or -1. */
  #find(key: string): number {
    if (key.length > KEY_UNITS_MAX) return -1
    const first = this.#firstPointer(key)
    for (let pointer = first; pointer < first + WAYS; pointer += 1)
      if (this.#tags[pointer] === (this.#hash & 0xff) && this.#hasKey(this.#follow(pointer), key.length)) return pointer
    return -1
  }

  /** Returns the index of the pointer's record, or -1 if the record was overwritten. */
  #follow(pointer: number): number {
    const offset = (this.#pointers[pointer] ?? EMPTY) - this.#lap
    if (offset + this.#units.length < this.#next) return -1
    return (offset < 0 ? offset + this.#units.length : offset) | 0
  }

  #hasKey(at: number, length: number): boolean {
    const units = this.#units
    const keyUnits = this.#keyUnits
    if (at < 0 || units[at] !== length) return false
    for (let index = 0; index < length; index += 1)
      if (units[at + HEADER_UNITS + index] !== keyUnits[index]) return false
    return true
  }

  /** Sets `#keyUnits`, and `#hash` with FNV-1a. Keys that collide only displace each other. */
  #setKey(key: string): void {
    this.#key = key
    const keyUnits = this.#keyUnits
    let hash = 0x811c9dc5 | 0
    for (let index = 0; index < key.length; index += 1) {
      const unit = key.charCodeAt(index)
      keyUnits[index] = unit
      hash = Math.imul(hash ^ unit, 0x01000193)
    }
    // Without further mixing, consecutive numbers would compete for the same pointers.
    hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
    this.#hash = hash ^ (hash >>> 15)
  }

  #firstPointer(key: string): number {
    if (key !== this.#key) this.#setKey(key)
    return (this.#hash >>> 8) % (this.#pointers.length - WAYS)
  }
}
