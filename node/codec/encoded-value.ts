import { limits } from '../../lang/limits.ts'
import { FIELD_BYTES } from '../../lang/size.ts'
import { type Container, Encoded, type EncodedFields, Lazy, mapOfFields, type Value } from '../../lang/value.ts'
import { isEmpty } from '../../lang/value-operations.ts'
import { ValueTag } from '../../proto/gen/decree/v1/value.tags.ts'
import { encodeToSharedBuffer } from '../../proto/wire/encode.ts'
import { WireReader } from '../../proto/wire/reader.ts'
import { canonicalSize, isDeeperThan } from './canonical.ts'
import { LevelReader, type Parent } from './level.ts'
import { type FieldSource, findFields, lengthIfAll, type RecordFields } from './record-fields.ts'
import { asBuffer } from './records.ts'
import { ValueReader } from './value-reader.ts'
import { writeValue } from './value-writer.ts'

// Outside of a running program, a node keeps every non-empty list and map as an `EncodedValue`. `readUntrusted`
// validates a value when it arrives. After that, the node copies the bytes into patches, rows and results without
// decoding them.

/** A list or map in its canonical encoding (see canonical.ts). */
class EncodedValue extends Encoded implements FieldSource, Parent {
  checkedType: object | undefined = undefined
  readonly #source: Buffer
  readonly #start: number
  readonly #end: number
  /** The greatest depth at which we know that this value can be embedded without exceeding the nesting limit. */
  #depth: number
  /** The least depth at which it is known not to fit. A program is not charged for asking again. */
  #failingDepth: number = limits.valueNestingMax
  readonly #onOpen: ((bytes: number) => void) | undefined
  #decodedBytes: number | undefined
  #opened: Container | undefined
  #fields: RecordFields | undefined

  constructor(source: Buffer, start = 0, end = source.length, depth = 0, onOpen?: (bytes: number) => void) {
    super()
    this.#source = source
    this.#start = start
    this.#end = end
    this.#depth = depth
    this.#onOpen = onOpen
  }

  get type(): 'list' | 'map' {
    return this.#source[this.#start] === ValueTag.list ? 'list' : 'map'
  }

  get byteLength(): number {
    return this.#end - this.#start
  }

  get bytes(): Buffer {
    return this.#start === 0 ? this.#source : this.#source.subarray(this.#start, this.#end)
  }

  open(): Container {
    if (this.#opened !== undefined) return this.#opened
    if (this.#fields !== undefined) this.#opened = mapOfFields(this.#fields)
    else {
      const reader = new LevelReader(this.#source, this)
      const level = reader.read(this.#start, this.#end)
      this.charge(reader.size)
      this.#opened = level
    }
    return this.#opened
  }

  fields(): EncodedFields | undefined {
    if (this.#opened !== undefined || this.type === 'list') return undefined
    this.#fields ??= findFields(this, this.#source, this.#start, this.#end)
    return this.#fields
  }

  lengthIfAll(type: string): number | undefined {
    return this.type === 'list' ? lengthIfAll(type, this.#source, this.#start, this.#end) : undefined
  }

  decodeAt(offset: number): Value {
    const reader = new LevelReader(this.#source, this)
    const value = reader.value(offset, this.#end)
    this.charge(reader.size - FIELD_BYTES)
    return value
  }

  nested(start: number, end: number): Value {
    return new EncodedValue(this.#source, start, end, this.#depth + 1, this.#onOpen)
  }

  charge(bytes: number): void {
    this.#onOpen?.(bytes)
  }

  metered(onOpen: (bytes: number) => void): Encoded {
    return new EncodedValue(this.#source, this.#start, this.#end, this.#depth, onOpen)
  }

  isSameAs(other: Encoded): boolean {
    return other instanceof EncodedValue && other.#source === this.#source && other.#start === this.#start
  }

  decodedBytes(): number {
    this.#decodedBytes ??= canonicalSize(this.bytes)
    return this.#decodedBytes
  }

  fitsAt(depth: number): boolean {
    if (depth <= this.#depth || (this.#fields?.shape.isFlat && depth < limits.valueNestingMax)) return true
    if (depth >= this.#failingDepth) return false
    if (isDeeperThan(limits.valueNestingMax - depth, this.#source, this.#start, this.#end)) this.#failingDepth = depth
    else this.#depth = depth
    return depth <= this.#depth
  }

  /**
   * Returns a copy that is safe to keep for a long time. The original can hold on to much more memory: its decoded
   * elements, its parent's buffer, and a callback into the running program.
   */
  detached(): Encoded {
    return new EncodedValue(this.#start === 0 ? this.#source : Buffer.from(this.bytes))
  }

  /** Creates a value from a copy of `bytes`. The caller has already validated them and computed their decoded size. */
  static measured(bytes: Uint8Array, decodedBytes: number): Encoded {
    const value = new EncodedValue(Buffer.from(bytes))
    value.#decodedBytes = decodedBytes
    return value
  }
}

/** Whether the value between the reader's position and `end` is a non-empty list or map. Assumes canonical form. */
function isContainer({ source, pos }: WireReader, end: number): boolean {
  return (source[pos] === ValueTag.list || source[pos] === ValueTag.map) && end - pos > 2
}

/** Reads the value between the reader's position and `end`. The result keeps no reference to the reader's buffer. */
export type ReadValue = (reader: WireReader, end: number) => Value

/**
 * Reads and validates a value from an untrusted source. To limit the combined size of several values, pass the same
 * `ValueReader` to each call. Throws the same errors as `ValueReader.value`.
 */
export function readUntrusted(
  reader: WireReader,
  end: number,
  values = new ValueReader(reader, Number.POSITIVE_INFINITY),
): Value {
  if (isContainer(reader, end)) {
    const bytes = reader.source.subarray(reader.pos, end)
    const size = bytes.length > values.bytesLeft ? Number.NaN : canonicalSize(bytes)
    if (size <= values.bytesLeft) {
      values.spend(size)
      reader.pos = end
      return EncodedValue.measured(bytes, size)
    }
  }
  // Fall back to the full decoder, which accepts non-canonical encodings and throws if the value is invalid.
  return toEncoded(values.value(end))
}

/**
 * Reads a value that was encoded by a node and is therefore trusted. The contents of lists and maps are not validated.
 */
export function readTrusted(reader: WireReader, end: number): Value {
  if (!isContainer(reader, end)) return readScalar(reader, end)
  const copy = Buffer.allocUnsafe(end - reader.pos)
  copy.set(reader.source.subarray(reader.pos, end))
  reader.pos = end
  return new EncodedValue(copy)
}

/** Like `readTrusted`, for a field of a message. A list or map refers to the reader's buffer, which must not change. */
export function readInPlace(reader: WireReader, end: number): Value {
  if (!isContainer(reader, end)) return readScalar(reader, end)
  const start = reader.pos
  reader.pos = end
  return new EncodedValue(asBuffer(reader.source), start, end)
}

/** Above this size, a separate allocation costs little compared with the other work on a value. */
const SHARED_BYTES_MAX = 1_024

/**
 * Returns a variant of `readTrusted` for reading many long-lived values from the fields of one message.
 *
 * Small lists and maps share a single copy of that buffer, and other values are copied separately. No value is left
 * in Node's buffer pool, where it could keep a much larger block of memory alive.
 */
export function longLivedValueReader(): ReadValue {
  let copy: Buffer | undefined
  return (reader, end) => {
    if (!isContainer(reader, end)) return standalone(readScalar(reader, end))
    const start = reader.pos
    reader.pos = end
    if (end - start > SHARED_BYTES_MAX)
      return new EncodedValue(asBuffer(new Uint8Array(reader.source.subarray(start, end))))
    copy ??= asBuffer(new Uint8Array(reader.source))
    return new EncodedValue(copy, start, end)
  }
}

/**
 * Decodes a trusted `decree.v1.Value`, meaning one that a node encoded. Do not modify `bytes` afterwards, because a
 * returned list or map still refers to that memory.
 */
export function trustedValue(bytes: Uint8Array): Value {
  const reader = new WireReader(bytes)
  return isContainer(reader, bytes.length) ? new EncodedValue(asBuffer(bytes)) : readScalar(reader, bytes.length)
}

/**
 * Copies the value if it is a view into a much larger buffer, such as a whole decree. This allows the larger buffer to
 * be freed. Other values are returned unchanged.
 */
export function standalone(value: Value): Value {
  const bytes = value instanceof EncodedValue ? value.bytes : value
  if (!(bytes instanceof Uint8Array) || bytes.buffer.byteLength <= 1.25 * bytes.length) return value
  const copy = new Uint8Array(bytes)
  return bytes === value ? copy : new EncodedValue(asBuffer(copy))
}

function readScalar(reader: WireReader, end: number): Value {
  return new ValueReader(reader, Number.POSITIVE_INFINITY).value(end)
}

/**
 * Encodes a non-empty list or map, and returns other values unchanged. The result is safe to keep for a long time,
 * because it holds no reference to a running program or to the buffer of an enclosing value. Throws the same errors as
 * `writeValue`.
 */
export function toEncoded(value: Value): Value {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value
  if (value instanceof EncodedValue) return value.detached()
  if (!(value instanceof Lazy) && isEmpty(value)) return value
  return new EncodedValue(asBuffer(encodeToSharedBuffer((writer) => writeValue(writer, value))))
}
