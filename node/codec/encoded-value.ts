import { limits } from '../../lang/limits.ts'
import { type Container, Encoded, type Opened, type Value } from '../../lang/value.ts'
import { isEmpty } from '../../lang/values.ts'
import { encodedBriefly } from '../../proto/encode.ts'
import { WireReader } from '../../proto/reader.ts'
import { LIST } from '../../proto/value-tags.ts'
import { canonicalSize, isDeeperThan } from './canonical.ts'
import { copyOf, isContainer, ValueReader } from './value-reader.ts'
import { writeValue } from './value-writer.ts'

// Outside of a running program, nodes keep every non-empty list and map as an `EncodedValue`. A value is validated once, by
// `readUntrusted`. After that, requests, patches, rows and results only copy its bytes.

/** A list or map in its canonical encoding (see canonical.ts). */
class EncodedValue extends Encoded {
  readonly bytes: Uint8Array
  /** The value is known to fit inside this many lists and maps. */
  #depth: number
  #decodedBytes: number | undefined
  #opened: Container | undefined
  readonly #onOpen: ((bytes: number) => void) | undefined

  constructor(bytes: Uint8Array, depth = 0, decodedBytes?: number, onOpen?: (bytes: number) => void) {
    super()
    this.bytes = bytes
    this.#depth = depth
    this.#decodedBytes = decodedBytes
    this.#onOpen = onOpen
  }

  get type(): 'list' | 'map' {
    return this.bytes[0] === LIST ? 'list' : 'map'
  }

  open(): Container {
    if (this.#opened !== undefined) return this.#opened
    const nested = (bytes: Uint8Array): Value => new EncodedValue(bytes, this.#depth + 1, undefined, this.#onOpen)
    const values = new ValueReader(new WireReader(this.bytes), Number.POSITIVE_INFINITY, nested)
    const level = values.value(this.bytes.length) as Container
    this.#onOpen?.(values.spent)
    this.#opened = level
    return level
  }

  metered(onOpen: (bytes: number) => void): Encoded {
    return new EncodedValue(this.bytes, this.#depth, this.#decodedBytes, onOpen)
  }

  decodedBytes(): number {
    this.#decodedBytes ??= canonicalSize(this.bytes)
    return this.#decodedBytes
  }

  fitsAt(depth: number): boolean {
    if (depth <= this.#depth) return true
    if (isDeeperThan(limits.valueNestingMax - depth, this.bytes)) return false
    this.#depth = depth
    return true
  }
}

/** Reads the value between the reader's position and `end`. The result keeps no reference to the source. */
export type ReadValue = (reader: WireReader, end: number) => Value

/**
 * A `ReadValue` that validates the value. `values` limits the total size of several values from the same reader. Throws as
 * `ValueReader.value` does.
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
      return new EncodedValue(copyOf(bytes), 0, size)
    }
  }
  // The decoder either says what is wrong with the value, or accepts another encoding of it.
  return toEncoded(values.value(end))
}

/** A `ReadValue` for values that a node has written. It does not look inside lists and maps. */
export function readTrusted(reader: WireReader, end: number): Value {
  if (!isContainer(reader, end)) return new ValueReader(reader, Number.POSITIVE_INFINITY).value(end)
  const bytes = copyOf(reader.source.subarray(reader.pos, end))
  reader.pos = end
  return new EncodedValue(bytes)
}

/** Like `readTrusted`, for a whole `decree.v1.Value`. */
export function trustedValue(bytes: Uint8Array): Value {
  return readTrusted(new WireReader(bytes), bytes.length)
}

/**
 * Encodes a list or map, and returns other values unchanged. The result does not keep the program's state or a larger value
 * in memory. Throws as `writeValue` does.
 */
export function toEncoded(value: Value): Value {
  if (value instanceof Encoded) {
    const { bytes } = value
    return new EncodedValue(bytes.buffer.byteLength - bytes.length > SHARED_BYTES_MAX ? copyOf(bytes) : bytes)
  }
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array || isEmpty(value)) return value
  return new EncodedValue(encodedBriefly((writer) => writeValue(writer, value)))
}

/** How much other data a value may keep in memory. Small values share buffers of this size. */
const SHARED_BYTES_MAX = 16 * 1024

/** Decodes all levels of a value that `toEncoded` or a reader has returned. Throws an Error if it is malformed. */
export function toDecoded(value: Value): Opened {
  if (!(value instanceof Encoded)) return value
  return new ValueReader(new WireReader(value.bytes), Number.POSITIVE_INFINITY).value(value.bytes.length) as Opened
}
