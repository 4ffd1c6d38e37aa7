// The hidden keys that make up an index. See "Indexes" in docs/internals/formats.md.
import { exceeded, type TokenError } from '../errors.ts'
import { type KeyPart, parseExactKey } from '../key-parts.ts'
import { limits } from '../limits.ts'
import { opened, type Value } from '../value.ts'
import { isList } from '../value-operations.ts'
import { hasLayout, type IndexDefinition, indexedField } from './definition.ts'

/** An index in a store. Writes maintain it unless it is being removed, and programs can read it once it is ready. */
export interface Index {
  readonly id: number
  /** The name under which the index was deployed, such as `tracker.byStatus`. */
  readonly name: string
  readonly state: 'building' | 'ready' | 'removing'
  readonly definition: IndexDefinition
  /** See `definitionOf`. */
  readonly text: string
  /** The prefix of the index's entries. */
  readonly prefix: string
  readonly counterPrefix: string
}

/** The entries of one record. */
export interface Derived {
  /** The entries' keys, each with its index. */
  readonly entries: Map<string, Index>
  /** The number of entries, if a list's repeated and invalid elements counted too. An entry with a counter counts twice. The work depends on this number. */
  count: number
  /** Set if the record exceeds a limit. It cannot be written then, and `entries` omits those that cannot exist. */
  excess?: (at: number | undefined) => TokenError
  /** An index that omits the record, or an element of its list, because the value does not fit the declaration. */
  misfit?: Index
  /** An index that counts the record but adds 0 to its sum, because the summed field is neither an int nor null. */
  unsummed?: Index
}

/** An upper bound on the size of an entry's key. It is below `LIMITS.rowKeyBytesMax`. */
export const ENTRY_KEY_BYTES_MAX = 16 + limits.indexedBytesMax + limits.keyBytesMax

/**
 * Derives a record's entries in the indexes that cover its key, which consists of `parts`. Writing, building
 * and comparing rely on this function, and stored entries depend on its result never changing.
 */
export function deriveEntries(
  indexes: readonly Index[],
  key: string,
  parts: readonly KeyPart[],
  value: Value,
): Derived {
  const derived: Derived = { entries: new Map(), count: 0 }
  if (value === null) return derived
  const tooMany = (count: number) => (at: number | undefined) =>
    exceeded('indexEntriesMax', `indexing ${JSON.stringify(key)} with ${count} entries`, count, at)
  for (const index of indexes) {
    const columns = columnsOf(index.definition, parts, value)
    if (columns === undefined) {
      if (hasInvalidColumn(index.definition, value)) derived.misfit = index
      continue
    }
    const { before, elements, after } = columns
    if (elements.length > limits.indexEntriesMax) {
      derived.excess = tooMany(elements.length)
      continue
    }
    const addend =
      index.definition.sum === undefined ? null : indexedField(index.definition, value, index.definition.sum)
    if (addend !== null && typeof addend !== 'bigint') derived.unsummed = index
    derived.count += elements.length * (index.definition.count === undefined ? 1 : 2)
    for (const element of elements) {
      const middle = element === NO_LIST ? '' : encodeColumn(element)
      if (middle === undefined && element !== null) derived.misfit = index
      if (middle === undefined) continue
      const values = before + middle + after
      if (fitsInEntry(values)) derived.entries.set(entryKey(index, values, key), index)
      else derived.excess = (at) => valuesTooLarge(`the values of ${JSON.stringify(key)} in ${index.name}`, values, at)
    }
  }
  if (derived.count > limits.indexEntriesMax) derived.excess = tooMany(derived.count)
  return derived
}

/** Returns a record's entries in one index, which need not cover the key. */
export function entriesIn(index: Index, key: string, value: Value): Derived {
  const parts = parseExactKey(key)
  const indexes = parts !== undefined && hasLayout(parts, index.definition) ? [index] : []
  return deriveEntries(indexes, key, parts ?? [], value)
}

/** Whether `deriveEntries` would return this entry, which must fit the limits. `count` is as in `Derived`. */
export function matchEntry(
  index: Index,
  key: string,
  value: Value,
  entry: string,
): { isMatch: boolean; count: number } {
  const parts = value === null ? undefined : parseExactKey(key)
  const columns = parts && hasLayout(parts, index.definition) ? columnsOf(index.definition, parts, value) : undefined
  if (columns === undefined || columns.elements.length > limits.indexEntriesMax) return { isMatch: false, count: 0 }
  const { before, elements, after } = columns
  const offset = index.prefix.length + before.length
  for (const element of elements) {
    const middle = element === NO_LIST ? '' : encodeColumn(element)
    if (middle !== undefined && (middle === '' || entry.startsWith(middle, offset)))
      return { isMatch: entryKey(index, before + middle + after, key) === entry, count: elements.length }
  }
  return { isMatch: false, count: elements.length }
}

function entryKey({ prefix, definition }: Index, values: string, key: string): string {
  return prefix + values + (definition.isUnique ? '' : key)
}

const NO_LIST = Symbol('no list')
const ONE_ENTRY = [NO_LIST] as const

/** Returns the elements of the list column, and the encoded columns around it. Undefined if the record is left out. */
function columnsOf(definition: IndexDefinition, parts: readonly KeyPart[], value: Value) {
  let before = ''
  let after = ''
  let elements: readonly (Value | typeof NO_LIST)[] = ONE_ENTRY
  for (const column of definition.columns) {
    if (typeof column === 'object') {
      const list = opened(indexedField(definition, value, column[0]) ?? null)
      if (!isList(list)) return undefined
      elements = list
      continue
    }
    const encoded = encodeColumn(
      (typeof column === 'number' ? parts[column] : indexedField(definition, value, column)) ?? null,
    )
    if (encoded === undefined) return undefined
    if (elements === ONE_ENTRY) before += encoded
    else after += encoded
  }
  return { before, elements, after }
}

/** Whether the value is not a record, or has a column that is neither null nor of a kind that the index can contain. */
function hasInvalidColumn(definition: IndexDefinition, value: Value): boolean {
  return definition.columns.some((column) => {
    if (typeof column === 'number') return false
    const field = indexedField(definition, value, String(column))
    if (field === null || field === undefined) return field === undefined
    return typeof column === 'object' ? !isList(opened(field)) : encodeColumn(field) === undefined
  })
}

/** The value that is stored under an entry's key. */
export function entryValue({ definition }: Index, recordKey: string, record: Value): Value {
  if (definition.sum === undefined) return definition.isUnique ? recordKey : true
  const addend = indexedField(definition, record, definition.sum)
  return typeof addend === 'bigint' ? addend : 0n
}

/** Returns the key of the record that a stored entry stands for, or undefined if the entry is malformed. */
export function recordKeyOf({ definition }: Index, entry: string, value: Value): string | undefined {
  const key = definition.isUnique ? value : entry.slice(entry.lastIndexOf('\0') + 1)
  return typeof key === 'string' && key > '\0' && !key.includes('\0') ? key : undefined
}

/**
 * Encodes a scalar so that the encodings sort like the values, and none is a prefix of another. Returns undefined for
 * any other value. A value that is too large for an entry is cut short.
 */
export function encodeColumn(value: Value): string | undefined {
  const most = limits.indexedBytesMax
  switch (typeof value) {
    case 'string':
      if (value.length <= most && !value.includes('\0') && !value.includes('\u0001')) return `s${value}\0`
      // biome-ignore lint/suspicious/noControlCharactersInRegex: U+0000 ends a value, and U+0001 escapes it.
      return `s${value.slice(0, most).replace(/[\0\u0001]/g, (found) => (found === '\0' ? '\u0001\u0001' : '\u0001\u0002'))}\0`
    case 'boolean':
      return value ? 'b1\0' : 'b0\0'
    case 'bigint':
    case 'number':
      return `n${encodeNumber(value)}\0`
    default:
      return value instanceof Uint8Array ? `x${Buffer.from(value.subarray(0, most)).toString('hex')}\0` : undefined
  }
}

/** The inverse of `encodeColumn`, without the final U+0000. A number becomes an int if it can be one. */
export function decodeColumn(encoded: string): Value {
  const text = encoded.slice(1)
  switch (encoded[0]) {
    case 's':
      // biome-ignore lint/suspicious/noControlCharactersInRegex: see `encodeColumn`.
      return text.replace(/\u0001./g, (found) => (found[1] === '\u0001' ? '\0' : '\u0001'))
    case 'b':
      return text === '1'
    case 'n':
      return decodeNumber(text)
    default:
      return new Uint8Array(Buffer.from(text, 'hex'))
  }
}

function decodeNumber(digits: string): bigint | number {
  const bits = (from: number) => Number.parseInt(digits.slice(from, from + 8), 16)
  const mask = digits < '8' ? -1 : 0
  FLOAT.setInt32(0, bits(0) ^ (mask | 0x8000_0000))
  FLOAT.setInt32(4, bits(8) ^ mask)
  const nearest = FLOAT.getFloat64(0)
  if (!Number.isInteger(nearest)) return nearest
  const int = BigInt(nearest) + BigInt(bits(16) - 0x800)
  return BigInt.asIntN(64, int) === int ? int : nearest
}

const FLOAT = new DataView(new ArrayBuffer(8))

/** Ints and floats sort together: first by the nearest float, and then by a large int's distance from that float. */
function encodeNumber(value: bigint | number): string {
  const nearest = Number(value)
  const distance = typeof value === 'number' || Number.isSafeInteger(nearest) ? 0 : Number(value - BigInt(nearest))
  FLOAT.setFloat64(0, nearest)
  const mask = nearest < 0 ? -1 : 0
  const high = hexOf(FLOAT.getInt32(0) ^ (mask | 0x8000_0000))
  return high + hexOf(FLOAT.getInt32(4) ^ mask) + (distance === 0 ? '800' : (0x800 + distance).toString(16))
}

/** Formats 32 bits as eight digits, several times faster than `toString(16)`. */
function hexOf(bits: number): string {
  const digit = (shift: number) => '0123456789abcdef'.charCodeAt((bits >>> shift) & 15)
  return String.fromCharCode(digit(28), digit(24), digit(20), digit(16), digit(12), digit(8), digit(4), digit(0))
}

export function fitsInEntry(values: string): boolean {
  return values.length * 3 <= limits.indexedBytesMax || Buffer.byteLength(values) <= limits.indexedBytesMax
}

function valuesTooLarge(what: string, values: string, at: number | undefined): TokenError {
  const bytes = Buffer.byteLength(values)
  return exceeded('indexedBytesMax', `the size of ${what}, ${bytes} bytes or more,`, bytes, at)
}
